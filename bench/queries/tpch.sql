-- Reports of a wholesaler, one in the shape of each of TPC-H's 22 queries. The tables, rows and texts are not TPC-H's, so
-- the times are no TPC-H results. The sizes are about those of its scale factor 0.01.

CREATE OR REPLACE TABLE bench_area (id INT PRIMARY KEY, name CHAR(25) NOT NULL) COLLATE utf8mb4_general_ci;
INSERT INTO bench_area SELECT n, CONCAT('area ', n) FROM bench_numbers WHERE n < 5;
CREATE OR REPLACE TABLE bench_land (id INT PRIMARY KEY, name CHAR(25) NOT NULL, area INT NOT NULL, KEY (area)) COLLATE utf8mb4_general_ci;
INSERT INTO bench_land SELECT n, CONCAT('land ', n), n % 5 FROM bench_numbers WHERE n < 25;
CREATE OR REPLACE TABLE bench_maker (id INT PRIMARY KEY, name CHAR(25) NOT NULL, land INT NOT NULL, balance DECIMAL(15,2) NOT NULL,
  note VARCHAR(100) NOT NULL, KEY (land)) COLLATE utf8mb4_general_ci;
INSERT INTO bench_maker SELECT n, CONCAT('maker ', n), n % 25, a % 1000000 / 100, IF(b % 20, MD5(n), 'many buyers have complained')
  FROM bench_numbers WHERE n < 100;
CREATE OR REPLACE TABLE bench_buyer (id INT PRIMARY KEY, name VARCHAR(25) NOT NULL, land INT NOT NULL, phone CHAR(15) NOT NULL,
  balance DECIMAL(15,2) NOT NULL, trade CHAR(10) NOT NULL, KEY (land)) COLLATE utf8mb4_general_ci;
INSERT INTO bench_buyer SELECT n, CONCAT('buyer ', n), a % 25, CONCAT(10 + a % 25, '-', b % 1000000), c % 1100000 / 100 - 1000,
  ELT(1 + d % 5, 'cars', 'houses', 'chairs', 'engines', 'kitchens') FROM bench_numbers WHERE n < 1500;
CREATE OR REPLACE TABLE bench_item (id INT PRIMARY KEY, name VARCHAR(55) NOT NULL, brand CHAR(10) NOT NULL, kind VARCHAR(25) NOT NULL,
  size INT NOT NULL, box CHAR(10) NOT NULL) COLLATE utf8mb4_general_ci;
INSERT INTO bench_item SELECT n, CONCAT('hue', a % 90, ' hue', b % 90, ' hue', c % 90, ' thing'), CONCAT('brand ', d % 25),
  CONCAT(ELT(1 + a % 6, 'plain', 'small', 'medium', 'large', 'cheap', 'offer'), ' finish', b DIV 90 % 5, ' metal', c DIV 90 % 5),
  1 + e % 50, CONCAT('box ', e DIV 50 % 40) FROM bench_numbers WHERE n < 2000;
CREATE OR REPLACE TABLE bench_stock (item INT, maker INT, count INT NOT NULL, cost DECIMAL(15,2) NOT NULL, PRIMARY KEY (item, maker),
  KEY (maker));
INSERT INTO bench_stock SELECT n DIV 4, (n DIV 4 + n % 4 * 26) % 100, 1 + a % 9999, 1 + b % 99900 / 100 FROM bench_numbers WHERE n < 8000;
CREATE OR REPLACE TABLE bench_order (id INT PRIMARY KEY, buyer INT NOT NULL, state CHAR(1) NOT NULL, total DECIMAL(15,2) NOT NULL,
  day DATE NOT NULL, urgency CHAR(15) NOT NULL, note VARCHAR(79) NOT NULL, KEY (buyer), KEY (day)) COLLATE utf8mb4_general_ci;
INSERT INTO bench_order SELECT n, a % 1000 * 3 DIV 2, IF(b % 2400 < 1200, 'F', 'O'), c % 40000000 / 100,
  '2012-01-01' + INTERVAL b % 2400 DAY, CONCAT('level ', d % 5), IF(e % 100, MD5(n), 'with unusual and late wishes')
  FROM bench_numbers WHERE n < 15000;
CREATE OR REPLACE TABLE bench_line (sale INT, place INT, item INT NOT NULL, maker INT NOT NULL, count DECIMAL(15,2) NOT NULL,
  price DECIMAL(15,2) NOT NULL, rebate DECIMAL(15,2) NOT NULL, tax DECIMAL(15,2) NOT NULL, back CHAR(1) NOT NULL, state CHAR(1) NOT NULL,
  sent DATE NOT NULL, due DATE NOT NULL, arrived DATE NOT NULL, handling CHAR(25) NOT NULL, way CHAR(10) NOT NULL,
  PRIMARY KEY (sale, place), KEY (item, maker), KEY (maker), KEY (sent)) COLLATE utf8mb4_general_ci;
INSERT INTO bench_line SELECT o.id, n % 4, a % 2000, (a % 2000 + b % 4 * 26) % 100, 1 + c % 50, (1 + c % 50) * (900 + a % 2000 / 2),
  d % 11 / 100, e % 9 / 100, IF(o.state = 'O', 'N', IF(b DIV 4 % 2, 'R', 'A')), o.state, o.day + INTERVAL 1 + c DIV 50 % 120 DAY,
  o.day + INTERVAL 30 + d DIV 11 % 60 DAY, o.day + INTERVAL 2 + c DIV 50 % 120 + e DIV 9 % 30 DAY, CONCAT('handling ', b DIV 8 % 4),
  ELT(1 + b DIV 32 % 7, 'air', 'express', 'rail', 'ship', 'truck', 'mail', 'fetched')
  FROM bench_numbers JOIN bench_order o ON o.id = n DIV 4 WHERE n < 60000;

-- 1 sums of all lines
SELECT back, state, SUM(count), SUM(price), SUM(price * (1 - rebate)), SUM(price * (1 - rebate) * (1 + tax)), AVG(count), AVG(price),
  AVG(rebate), COUNT(*) FROM bench_line WHERE sent <= DATE '2018-12-01' - INTERVAL 90 DAY GROUP BY back, state ORDER BY back, state;
-- 2 the cheapest maker
SELECT m.balance, m.name, l.name, i.id FROM bench_item i, bench_maker m, bench_stock s, bench_land l, bench_area a
  WHERE i.id = s.item AND m.id = s.maker AND i.size = 15 AND i.kind LIKE '%metal2' AND m.land = l.id AND l.area = a.id AND a.name = 'area 3'
  AND s.cost = (SELECT MIN(s.cost) FROM bench_stock s, bench_maker m, bench_land l, bench_area a
    WHERE i.id = s.item AND m.id = s.maker AND m.land = l.id AND l.area = a.id AND a.name = 'area 3')
  ORDER BY m.balance DESC, l.name, m.name, i.id LIMIT 100;
-- 3 orders not yet sent
SELECT x.sale, SUM(x.price * (1 - x.rebate)) worth, o.day FROM bench_buyer b, bench_order o, bench_line x
  WHERE b.trade = 'houses' AND b.id = o.buyer AND x.sale = o.id AND o.day < '2015-03-15' AND x.sent > '2015-03-15'
  GROUP BY x.sale, o.day ORDER BY worth DESC, o.day LIMIT 10;
-- 4 late orders by urgency
SELECT urgency, COUNT(*) FROM bench_order o WHERE day >= '2013-07-01' AND day < DATE '2013-07-01' + INTERVAL 3 MONTH
  AND EXISTS (SELECT * FROM bench_line x WHERE x.sale = o.id AND x.due < x.arrived) GROUP BY urgency ORDER BY urgency;
-- 5 sales within a land
SELECT l.name, SUM(x.price * (1 - x.rebate)) worth FROM bench_buyer b, bench_order o, bench_line x, bench_maker m, bench_land l, bench_area a
  WHERE b.id = o.buyer AND x.sale = o.id AND x.maker = m.id AND b.land = m.land AND m.land = l.id AND l.area = a.id AND a.name = 'area 2'
  AND o.day >= '2014-01-01' AND o.day < '2015-01-01' GROUP BY l.name ORDER BY worth DESC;
-- 6 the cost of rebates
SELECT SUM(price * rebate) FROM bench_line WHERE sent >= '2014-01-01' AND sent < '2015-01-01' AND rebate BETWEEN 0.05 AND 0.07 AND count < 24;
-- 7 trade between two lands
SELECT seller, taker, year, SUM(worth) FROM (SELECT f.name seller, t.name taker, YEAR(x.sent) year, x.price * (1 - x.rebate) worth
  FROM bench_maker m, bench_line x, bench_order o, bench_buyer b, bench_land f, bench_land t
  WHERE m.id = x.maker AND o.id = x.sale AND b.id = o.buyer AND m.land = f.id AND b.land = t.id AND x.sent BETWEEN '2015-01-01' AND '2016-12-31'
  AND ((f.name = 'land 6' AND t.name = 'land 7') OR (f.name = 'land 7' AND t.name = 'land 6'))) g
  GROUP BY seller, taker, year ORDER BY seller, taker, year;
-- 8 a land's share of a market
SELECT year, SUM(CASE WHEN land = 'land 2' THEN worth ELSE 0 END) / SUM(worth) FROM (SELECT YEAR(o.day) year, x.price * (1 - x.rebate) worth,
  f.name land FROM bench_item i, bench_maker m, bench_line x, bench_order o, bench_buyer b, bench_land t, bench_land f, bench_area a
  WHERE i.id = x.item AND m.id = x.maker AND x.sale = o.id AND o.buyer = b.id AND b.land = t.id AND t.area = a.id AND a.name = 'area 1'
  AND m.land = f.id AND o.day BETWEEN '2015-01-01' AND '2016-12-31' AND i.kind = 'cheap finish1 metal3') g GROUP BY year ORDER BY year;
-- 9 profit by land and year
SELECT land, year, SUM(gain) FROM (SELECT l.name land, YEAR(o.day) year, x.price * (1 - x.rebate) - s.cost * x.count gain
  FROM bench_item i, bench_maker m, bench_line x, bench_stock s, bench_order o, bench_land l WHERE m.id = x.maker AND s.maker = x.maker
  AND s.item = x.item AND i.id = x.item AND o.id = x.sale AND m.land = l.id AND i.name LIKE '%hue33 %') g
  GROUP BY land, year ORDER BY land, year DESC;
-- 10 buyers who send back
SELECT b.id, b.name, SUM(x.price * (1 - x.rebate)) worth, b.balance, l.name, b.phone FROM bench_buyer b, bench_order o, bench_line x, bench_land l
  WHERE b.id = o.buyer AND x.sale = o.id AND o.day >= '2013-10-01' AND o.day < '2014-01-01' AND x.back = 'R' AND b.land = l.id
  GROUP BY b.id, b.name, b.balance, b.phone, l.name ORDER BY worth DESC LIMIT 20;
-- 11 valuable stock
SELECT s.item, SUM(s.cost * s.count) worth FROM bench_stock s, bench_maker m, bench_land l WHERE s.maker = m.id AND m.land = l.id
  AND l.name = 'land 7' GROUP BY s.item HAVING SUM(s.cost * s.count) > (SELECT SUM(s.cost * s.count) * 0.005
    FROM bench_stock s, bench_maker m, bench_land l WHERE s.maker = m.id AND m.land = l.id AND l.name = 'land 7') ORDER BY worth DESC;
-- 12 late lines by way
SELECT x.way, SUM(CASE WHEN o.urgency = 'level 0' OR o.urgency = 'level 1' THEN 1 ELSE 0 END),
  SUM(CASE WHEN o.urgency <> 'level 0' AND o.urgency <> 'level 1' THEN 1 ELSE 0 END) FROM bench_order o, bench_line x
  WHERE o.id = x.sale AND x.way IN ('mail', 'ship') AND x.due < x.arrived AND x.sent < x.due AND x.arrived >= '2014-01-01'
  AND x.arrived < '2015-01-01' GROUP BY x.way ORDER BY x.way;
-- 13 buyers by their number of orders
SELECT orders, COUNT(*) buyers FROM (SELECT b.id, COUNT(o.id) orders FROM bench_buyer b LEFT JOIN bench_order o
  ON b.id = o.buyer AND o.note NOT LIKE '%unusual%wishes%' GROUP BY b.id) g GROUP BY orders ORDER BY buyers DESC, orders DESC;
-- 14 the share of offers
SELECT 100.00 * SUM(CASE WHEN i.kind LIKE 'offer%' THEN x.price * (1 - x.rebate) ELSE 0 END) / SUM(x.price * (1 - x.rebate))
  FROM bench_line x, bench_item i WHERE x.item = i.id AND x.sent >= '2015-09-01' AND x.sent < '2015-10-01';
-- 15 the best maker
WITH earned AS (SELECT maker, SUM(price * (1 - rebate)) worth FROM bench_line WHERE sent >= '2016-01-01' AND sent < '2016-04-01' GROUP BY maker)
  SELECT m.id, m.name, worth FROM bench_maker m, earned WHERE m.id = maker AND worth = (SELECT MAX(worth) FROM earned) ORDER BY m.id;
-- 16 makers for each sort of item
SELECT i.brand, i.kind, i.size, COUNT(DISTINCT s.maker) makers FROM bench_stock s, bench_item i WHERE i.id = s.item AND i.brand <> 'brand 9'
  AND i.kind NOT LIKE 'medium finish2%' AND i.size IN (49, 14, 23, 45, 19, 3, 36, 9)
  AND s.maker NOT IN (SELECT id FROM bench_maker WHERE note LIKE '%buyers%complained%')
  GROUP BY i.brand, i.kind, i.size ORDER BY makers DESC, i.brand, i.kind, i.size;
-- 17 small orders of some items
SELECT SUM(x.price) / 7.0 FROM bench_line x, bench_item i WHERE i.id = x.item AND i.brand = 'brand 7' AND i.box LIKE 'box 2_'
  AND x.count < (SELECT 0.2 * AVG(count) FROM bench_line WHERE item = i.id);
-- 18 large orders
SELECT b.name, b.id, o.id, o.day, o.total, SUM(x.count) FROM bench_buyer b, bench_order o, bench_line x
  WHERE o.id IN (SELECT sale FROM bench_line GROUP BY sale HAVING SUM(count) > 185) AND b.id = o.buyer AND o.id = x.sale
  GROUP BY b.name, b.id, o.id, o.day, o.total ORDER BY o.total DESC, o.day LIMIT 100;
-- 19 three sorts of lines
SELECT SUM(x.price * (1 - x.rebate)) FROM bench_line x, bench_item i
  WHERE (i.id = x.item AND i.brand = 'brand 2' AND i.box IN ('box 1', 'box 2', 'box 3', 'box 4') AND x.count BETWEEN 1 AND 11
    AND i.size BETWEEN 1 AND 15 AND x.way IN ('air', 'express') AND x.handling = 'handling 1')
  OR (i.id = x.item AND i.brand = 'brand 13' AND i.box IN ('box 11', 'box 12', 'box 13', 'box 14') AND x.count BETWEEN 10 AND 20
    AND i.size BETWEEN 1 AND 25 AND x.way IN ('air', 'express') AND x.handling = 'handling 1')
  OR (i.id = x.item AND i.brand = 'brand 24' AND i.box IN ('box 21', 'box 22', 'box 23', 'box 24') AND x.count BETWEEN 20 AND 30
    AND i.size BETWEEN 1 AND 35 AND x.way IN ('air', 'express') AND x.handling = 'handling 1');
-- 20 makers with too much stock
SELECT m.name FROM bench_maker m, bench_land l WHERE m.id IN (SELECT s.maker FROM bench_stock s
  WHERE s.item IN (SELECT id FROM bench_item WHERE name LIKE 'hue12 %') AND s.count > (SELECT 0.5 * SUM(x.count) FROM bench_line x
    WHERE x.item = s.item AND x.maker = s.maker AND x.sent >= '2014-01-01' AND x.sent < '2015-01-01'))
  AND m.land = l.id AND l.name = 'land 3' ORDER BY m.name;
-- 21 makers who alone were late
SELECT m.name, COUNT(*) waits FROM bench_maker m, bench_line x, bench_order o, bench_land l
  WHERE m.id = x.maker AND o.id = x.sale AND o.state = 'F' AND x.arrived > x.due
  AND EXISTS (SELECT * FROM bench_line y WHERE y.sale = x.sale AND y.maker <> x.maker)
  AND NOT EXISTS (SELECT * FROM bench_line z WHERE z.sale = x.sale AND z.maker <> x.maker AND z.arrived > z.due)
  AND m.land = l.id AND l.name = 'land 20' GROUP BY m.name ORDER BY waits DESC, m.name LIMIT 100;
-- 22 rich buyers without orders
SELECT code, COUNT(*), SUM(balance) FROM (SELECT SUBSTRING(phone, 1, 2) code, balance FROM bench_buyer b
  WHERE SUBSTRING(phone, 1, 2) IN ('13', '31', '23', '29', '30', '18', '17') AND balance > (SELECT AVG(balance) FROM bench_buyer
    WHERE balance > 0 AND SUBSTRING(phone, 1, 2) IN ('13', '31', '23', '29', '30', '18', '17'))
  AND NOT EXISTS (SELECT * FROM bench_order o WHERE o.buyer = b.id)) g GROUP BY code ORDER BY code;
