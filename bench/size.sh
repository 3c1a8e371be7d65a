#!/usr/bin/env bash
# Measures memory, disk, restart, rejoin, ALTER, backup and restore with many rows, and then the same rows in one MariaDB server.
#
#   bench/size.sh DIR MB [PORT_BASE]    a row of sysbench counts as 186 bytes
#
# Three clients write all the time: to SQL, to the cache and to a mount. Each line has their longest waits. It fails if a
# confirmed row is missing. PEER=none leaves out MariaDB. It needs plait, restic, MariaDB, FUSE, and 300 ports. DIR must be new.
set -euo pipefail
[[ ${2:-} =~ ^[1-9][0-9]*$ ]] || { echo "usage: $0 DIR MB [PORT_BASE]" >&2; exit 2; }
mkdir "$1"
cd "$1"
export PLAIT_HOME=$PWD PLAIT_SQL_MEMORY_BYTES_MAX=0 LC_ALL=C
readonly TABLES=10 ROWS=$(($2 * 1000000 / 186 / 10)) BASE=${3:-24400} TICKS=$(getconf CLK_TCK)
servers=() maria=
trap 'touch stop; [ -z "$maria" ] || kill "$maria"; for name in default copy; do plait down -q --wipe --name $name &>/dev/null || true; done' EXIT

sql() { mariadb --no-defaults -h127.0.0.1 -P$((BASE + ${port:-11})) -uplait -pplait -NB shop "$@"; }
peer() { mariadb --no-defaults --socket=socket -uroot -NB "$@"; }
find_nodes() { mapfile -t servers < <(plait status --json | grep -o '"running","pid":[0-9]*,"since' | tr -dc '0-9\n'); }
ticks() { for pid in "$@"; do cat "/proc/$pid/stat"; done | awk '{ sum += $14 + $15 } END { print sum + 0 }'; }
seconds() { awk "BEGIN { printf \"%.1f\", $1 }"; }
memory() { awk -v name="$1:" '$1 == name { printf "%d", $2 * 1024 / 1e6 }' "/proc/${servers[-1]}/status"; }
disk() { du -csB1 "$@" | awk 'END { printf "%d", $1 / 1e6 }'; }
# The servers have written their checkpoints when they use next to no processor time.
settle() { while used=$(ticks "${servers[@]}") && sleep 4 && [ $(($(ticks "${servers[@]}") - used)) -gt $((TICKS * 4 / 5)) ]; do :; done; }
sums() { for n in $(seq $TABLES); do echo "SELECT COUNT(*), SUM(k), SUM(CRC32(c)), SUM(CRC32(pad)) FROM shop.sbtest$n;"; done; }

# Runs a command, and prints its time and the longest waits of the writers.
phase() {
    local name=$1 began=${EPOCHREALTIME/./}
    "${@:2}" >/dev/null
    printf '%s: %s s' "$name" "$(seconds "(${EPOCHREALTIME/./} - $began) / 1e6")"
    [ -e stop ] || for kind in sql cache files; do
        # The write that has waited until now counts too.
        count=$(wc -l <$kind.waits)
        until [ "$(wc -l <$kind.waits)" -gt "$count" ]; do sleep 0.05; done
        awk -v kind=$kind -v from="$began" '$1 >= from { if ($2 > most) most = $2; failed += !$4 }
            END { printf "; %s %d ms%s", kind, most / 1000, failed ? " (" failed " failed)" : "" }' $kind.waits
    done
    echo
}

# Each makes one write with the number $1.
write_sql() {
    [ -n "${client[1]:-}" ] || coproc client { sql -n 2>/dev/null; }
    echo "INSERT INTO ledger VALUES ($1); SELECT 1;" >&"${client[1]:-2}" && read -ru "${client[0]:-0}"
}
write_cache() {
    { printf 'SET probe %s\r\n' "$1" >&3 && read -ru 3 && [[ $REPLY == +OK* ]]; } 2>/dev/null && return
    exec 3<>"/dev/tcp/127.0.0.1/$((BASE + 7))" && printf 'AUTH plait\r\n' >&3 && read -ru 3 && false
}
write_files() { echo "$1" >>default/files/n1/var/probe; }
writer() {
    trap '' PIPE
    local n=0 began ok
    until [ -e stop ]; do
        began=${EPOCHREALTIME/./} ok=1
        "write_$1" $((++n)) || ok=0
        echo "${EPOCHREALTIME/./} $((${EPOCHREALTIME/./} - began)) $n $ok"
        sleep 0.1
    done
}

awk -v tables=$TABLES -v rows=$ROWS 'BEGIN { srand(1)
    for (i = 0; i < 65536; i++) word[i] = sprintf("%06d%05d-%06d%05d-", rand() * 1e6, rand() * 1e5, rand() * 1e6, rand() * 1e5)
    for (t = 1; t <= tables; t++) {
        print "CREATE TABLE sbtest" t " (id INT AUTO_INCREMENT PRIMARY KEY, k INT NOT NULL, c CHAR(120) NOT NULL, pad CHAR(60) NOT NULL, KEY (k));"
        for (i = 0; i < rows; i++) {
            text = ""; for (j = 0; j < 8; j++) text = text word[int(rand() * 65536)]
            printf "%s(%d,%d,\047%s\047,\047%s\047)%s", i % 2500 ? "," : "INSERT INTO sbtest" t " VALUES ", i + 1, rand() * rows,
                substr(text, 1, 119), substr(text, 121, 59), i % 2500 == 2499 || i == rows - 1 ? ";\n" : "" } } }' >rows.sql
# This is the shape of catalog_product_entity_int in Magento 2.4.
awk -v rows=$((ROWS * 2)) 'BEGIN { srand(2)
    print "CREATE TABLE attributes (value_id INT AUTO_INCREMENT PRIMARY KEY, attribute_id SMALLINT UNSIGNED NOT NULL,",
        "store_id SMALLINT UNSIGNED NOT NULL, entity_id INT UNSIGNED NOT NULL, value INT,",
        "UNIQUE (entity_id, attribute_id, store_id), KEY (attribute_id), KEY (store_id), KEY (attribute_id, store_id, value));"
    for (i = 0; i < rows; i++) printf "%s(%d,%d,%d,%d,%d)%s", i % 10000 ? "," : "INSERT INTO attributes VALUES ",
        i + 1, 90 + i % 10, i / 10 % 2, i / 20, rand() * 200, i % 10000 == 9999 || i == rows - 1 ? ";\n" : "" }' >attributes.sql
sync ./*.sql
readonly INDEX="ALTER TABLE shop.sbtest1 ADD KEY extra (pad); ALTER TABLE shop.sbtest1 DROP KEY extra"
readonly COPY="ALTER TABLE shop.sbtest1 MODIFY k DECIMAL(12); ALTER TABLE shop.sbtest1 MODIFY k INT NOT NULL"

echo "Plait, $((TABLES * ROWS)) rows"
plait up -q --port-base "$BASE" >/dev/null
find_nodes
sql -e "CREATE TABLE ledger (n INT PRIMARY KEY)"
for kind in sql cache files; do
    writer $kind >$kind.waits </dev/null &
    until [ -s $kind.waits ]; do sleep 0.05; done
done
phase load sql <rows.sql
phase "the last checkpoints" settle
echo "processor time of three nodes: $(seconds "$(ticks "${servers[@]}") / $TICKS") s"
echo "a node: memory $(memory RssAnon) MB, checkpoints $(disk default/n3/checkpoint-*) MB, log $(disk default/n3/wal-*) MB"
sums | sql >sums
for fault in kill wipe; do
    plait kill n3 -q >/dev/null
    [ $fault = kill ] || plait wipe n3 -q >/dev/null
    phase "start after a $fault" plait start n3 -q
    find_nodes
    echo "  its processor time $(seconds "$(ticks "${servers[-1]}") / $TICKS") s, most memory $(memory VmHWM) MB"
    sums | port=13 sql | cmp - sums
done
phase "ADD and DROP KEY" sql -e "$INDEX"
phase "MODIFY, twice" sql -e "$COPY"
phase "their checkpoints" settle
cp sql.waits backed-up
phase backup plait backup create -q
touch stop
wait
plait events -n 100000 >events
has_all() { awk 'NR == FNR { has[$1]; next } $4 && !($3 in has) { print "row " $3 " is lost"; exit 1 }' <(sql -e "SELECT 0; SELECT n FROM ledger") "$1"; }
for node in 11 12 13; do port=$node has_all sql.waits; done
plait down -q --wipe >/dev/null
phase "restore, until the cluster serves" plait backup restore latest -q --into copy --port-base "$BASE"
sums | sql | cmp - sums
has_all backed-up
plait down -q --wipe --name copy >/dev/null
plait up -q --port-base "$BASE" >/dev/null
find_nodes
empty=$(memory RssAnon)
sql <attributes.sql
settle
echo "$((ROWS * 2)) attributes: memory of a node $(memory RssAnon) MB, and $empty MB without them"
plait down -q --wipe >/dev/null
[ "${PEER:-}" != none ] || exit 0

echo "MariaDB"
server=(--no-defaults --datadir="$PWD/maria" --user="$(id -un)")
start_peer() {
    mariadbd "${server[@]}" --socket="$PWD/socket" --skip-networking --innodb-buffer-pool-size=512M 2>/dev/null &
    maria=$! servers=("$!")
    until peer -e "SELECT 1" &>/dev/null; do kill -0 "$maria" && sleep 0.05 || return; done
}
mariadb-install-db "${server[@]}" --auth-root-authentication-method=normal >/dev/null
start_peer
peer -e "CREATE DATABASE shop"
phase load peer shop <rows.sql
settle
echo "processor time $(seconds "$(ticks "$maria") / $TICKS") s, memory $(memory RssAnon) MB, disk $(disk maria/shop) MB"
sums | peer | cmp - sums
{ kill -KILL "$maria" && wait "$maria"; } 2>/dev/null || true
phase "start after a kill" start_peer
phase "ADD and DROP KEY" peer -e "$INDEX"
phase "MODIFY, twice" peer -e "$COPY"
peer shop <attributes.sql
peer -e "ANALYZE TABLE shop.attributes" >/dev/null
echo "attributes: $(peer -e "SELECT (data_length + index_length) DIV 1000000 FROM information_schema.tables WHERE table_name = 'attributes'") MB"
