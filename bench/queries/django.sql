-- Queries in the shapes that Django's ORM makes, for a tracker of tickets.

CREATE OR REPLACE TABLE bench_person (id BIGINT PRIMARY KEY, name VARCHAR(150) NOT NULL, active BOOL NOT NULL, UNIQUE (name))
  COLLATE utf8mb4_general_ci;
INSERT INTO bench_person SELECT n, CONCAT('person ', n), a % 9 > 0 FROM bench_numbers WHERE n < 2000;
CREATE OR REPLACE TABLE bench_project (id BIGINT PRIMARY KEY, slug VARCHAR(50) NOT NULL, UNIQUE (slug)) COLLATE utf8mb4_general_ci;
INSERT INTO bench_project SELECT n, CONCAT('project-', n) FROM bench_numbers WHERE n < 100;
CREATE OR REPLACE TABLE bench_member (id BIGINT PRIMARY KEY, project_id BIGINT NOT NULL, person_id BIGINT NOT NULL,
  UNIQUE (project_id, person_id), KEY (person_id));
INSERT INTO bench_member SELECT n, a % 33 * 3 + n % 3, n DIV 3 FROM bench_numbers WHERE n < 6000;
CREATE OR REPLACE TABLE bench_ticket (id BIGINT PRIMARY KEY, project_id BIGINT NOT NULL, owner_id BIGINT, title VARCHAR(200) NOT NULL,
  state VARCHAR(10) NOT NULL, created DATETIME(6) NOT NULL, KEY (project_id), KEY (owner_id), KEY (state), KEY (created))
  COLLATE utf8mb4_general_ci;
INSERT INTO bench_ticket SELECT n, a % 100, IF(b % 5, c % 1800, NULL), CONCAT('Trouble with ', MD5(n)), IF(d % 6, 'closed', IF(e % 3, 'open', 'new')),
  '2021-01-01' + INTERVAL n * 4000 SECOND FROM bench_numbers WHERE n < 20000;
CREATE OR REPLACE TABLE bench_label (id BIGINT PRIMARY KEY, name VARCHAR(50) NOT NULL) COLLATE utf8mb4_general_ci;
INSERT INTO bench_label SELECT n, CONCAT('label ', n) FROM bench_numbers WHERE n < 30;
CREATE OR REPLACE TABLE bench_labelled (id BIGINT PRIMARY KEY, ticket_id BIGINT NOT NULL, label_id BIGINT NOT NULL,
  UNIQUE (ticket_id, label_id), KEY (label_id));
INSERT INTO bench_labelled SELECT n, n DIV 2, a % 15 * 2 + n % 2 FROM bench_numbers WHERE n < 30000;
CREATE OR REPLACE TABLE bench_note (id BIGINT PRIMARY KEY, ticket_id BIGINT NOT NULL, author_id BIGINT NOT NULL, created DATETIME(6) NOT NULL,
  KEY (ticket_id), KEY (author_id));
INSERT INTO bench_note SELECT n, a % 20000, b % 2000, '2021-01-01' + INTERVAL n * 2000 SECOND FROM bench_numbers WHERE n < 40000;

-- get
SELECT t.id, t.project_id, t.owner_id, t.title, t.state, t.created FROM bench_ticket t WHERE t.id = 777 LIMIT 21;
-- exists
SELECT 1 AS `a` FROM bench_ticket WHERE bench_ticket.owner_id = 12 LIMIT 1;
-- select_related
SELECT t.id, t.title, t.created, j.id, j.slug, p.id, p.name, p.active FROM bench_ticket t INNER JOIN bench_project j ON (t.project_id = j.id)
  LEFT OUTER JOIN bench_person p ON (t.owner_id = p.id) ORDER BY t.created DESC, t.id DESC LIMIT 20;
-- prefetch_related
SELECT (x.ticket_id) AS `_prefetched`, l.id, l.name FROM bench_label l INNER JOIN bench_labelled x ON (l.id = x.label_id)
  WHERE x.ticket_id IN (101, 102, 103, 104, 105, 106, 107, 108, 109, 110, 111, 112, 113, 114, 115, 116, 117, 118, 119, 120) ORDER BY 1, 2;
-- filter through members, distinct
SELECT DISTINCT t.id, t.project_id, t.owner_id, t.title, t.state, t.created FROM bench_ticket t INNER JOIN bench_project j ON (t.project_id = j.id)
  INNER JOIN bench_member m ON (j.id = m.project_id) WHERE (m.person_id = 3 AND t.state = 'open') ORDER BY t.id DESC LIMIT 20;
-- count of distinct rows
SELECT COUNT(*) FROM (SELECT DISTINCT t.id AS col1, t.project_id AS col2, t.owner_id AS col3, t.title AS col4, t.state AS col5, t.created AS col6
  FROM bench_ticket t INNER JOIN bench_labelled x ON (t.id = x.ticket_id) WHERE x.label_id = 1) subquery;
-- annotate with Count
SELECT t.id, t.title, t.state, COUNT(n.id) AS `notes` FROM bench_ticket t LEFT OUTER JOIN bench_note n ON (t.id = n.ticket_id)
  GROUP BY t.id ORDER BY t.id DESC LIMIT 20;
-- annotate with select_related
SELECT t.id, t.title, COUNT(n.id) AS `notes`, j.id, j.slug FROM bench_ticket t LEFT OUTER JOIN bench_note n ON (t.id = n.ticket_id)
  INNER JOIN bench_project j ON (t.project_id = j.id) GROUP BY t.id, j.id ORDER BY t.created DESC LIMIT 20;
-- count of annotated rows
SELECT COUNT(*) FROM (SELECT t.id AS col1 FROM bench_ticket t LEFT OUTER JOIN bench_note n ON (t.id = n.ticket_id) GROUP BY 1
  HAVING COUNT(n.id) > 3 ORDER BY NULL) subquery;
-- Count with a filter
SELECT j.id, j.slug, COUNT(CASE WHEN t.state = 'open' THEN t.id ELSE NULL END) AS `open` FROM bench_project j
  LEFT OUTER JOIN bench_ticket t ON (j.id = t.project_id) GROUP BY j.id ORDER BY j.id;
-- annotate with Subquery
SELECT t.id, t.title, (SELECT U0.created AS `created` FROM bench_note U0 WHERE U0.ticket_id = (t.id) ORDER BY 1 DESC LIMIT 1) AS `last`
  FROM bench_ticket t WHERE t.project_id = 1 ORDER BY t.id;
-- exclude
SELECT t.id, t.title FROM bench_ticket t WHERE (NOT (EXISTS(SELECT 1 AS `a` FROM bench_labelled U1 INNER JOIN bench_label U2 ON (U1.label_id = U2.id)
  WHERE (U2.name = 'label 4' AND U1.ticket_id = (t.id)) LIMIT 1)) AND t.project_id = 1) ORDER BY t.id;
-- filter with Exists
SELECT t.id, t.title FROM bench_ticket t WHERE EXISTS(SELECT 1 AS `a` FROM bench_note U0 WHERE (U0.author_id = 9 AND U0.ticket_id = (t.id)) LIMIT 1)
  ORDER BY t.id;
-- isnull of a relation
SELECT p.id, p.name FROM bench_person p LEFT OUTER JOIN bench_ticket t ON (p.id = t.owner_id) WHERE t.id IS NULL ORDER BY p.id;
-- the admin's search
SELECT t.id, t.title FROM bench_ticket t LEFT OUTER JOIN bench_person p ON (t.owner_id = p.id)
  WHERE (t.title LIKE '%1234%' OR p.name LIKE '%1234%') ORDER BY t.id DESC LIMIT 100;
-- the admin's choices
SELECT DISTINCT t.state AS `state` FROM bench_ticket t ORDER BY 1 ASC;
-- dates
SELECT DISTINCT CAST(DATE_FORMAT(t.created, '%Y-%m-01') AS DATE) AS `datefield` FROM bench_ticket t WHERE t.created IS NOT NULL ORDER BY 1 ASC;
-- a sliced prefetch
SELECT * FROM (SELECT t.id AS col1, t.title AS col2, ROW_NUMBER() OVER (PARTITION BY t.project_id ORDER BY t.created DESC) AS `place`
  FROM bench_ticket t WHERE t.project_id IN (1, 2, 3, 4, 5)) `qualify` WHERE `place` <= 3 ORDER BY col1;
