#!/usr/bin/env bash
# Measures backups on a cluster of its own, and a restore beside MariaDB loading the same SQL.
#
#   bench/backup.sh DIR MB [PORT_BASE]    half of the megabytes are rows of sysbench, and half are files of 100 KB
#
# It needs plait, restic, sysbench, MariaDB, FUSE, and 300 ports. DIR must be new.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: $0 DIR MB [PORT_BASE]" >&2; exit 2; }
mkdir "$1"
cd "$1"
export PLAIT_HOME=$PWD
readonly ROWS=$(($2 * 2500)) FILES=$(($2 * 5)) BASE=${3:-24400}
maria=
trap '[ -z "$maria" ] || kill "$maria"; for name in default copy; do plait down -q --wipe --name $name &>/dev/null || true; done' EXIT

sql() { mariadb --no-defaults -h127.0.0.1 -P$((BASE + 6)) -uplait -pplait shop "$@"; }
work() { sysbench "$@" --mysql-host=127.0.0.1 --mysql-port=$((BASE + 6)) --mysql-user=plait --mysql-password=plait --mysql-db=shop; }
files() { head -c $(($2 * 100000)) /dev/urandom | split -b 100000 -a 5 - "default/files/n1/pub/media/$1"; }
timed() { local TIMEFORMAT="$1: %1R s" && shift && time "$@"; }
p99() { work oltp_read_write --table-size=1000 --threads=2 --rate=40 --time="$1" --percentile=99 run | awk '/99th/ { print $3 " ms" }'; }
memory() { awk '/^RssAnon/ { printf "%d ", $2 / 1024 } END { print "" }' "${statuses[@]}"; }

plait up -q --port-base "$BASE" >/dev/null
mapfile -t statuses < <(plait status --json | grep -o '"running","pid":[0-9]*,"since' | sed 's|[^0-9]*\([0-9]*\).*|/proc/\1/status|')
work oltp_read_write --table-size=1000 prepare >/dev/null
sql -e "CREATE TABLE big LIKE sbtest1"
rows() {
    awk -v from="$1" -v n="$2" 'BEGIN { srand(from); for (i = 0; i < n; i++) {
        text = ""; for (j = 0; j < 15; j++) text = text sprintf("%011d-", rand() * 2e9)
        printf "%s(%d,%d,\"%s\",\"%s\")%s", i % 2000 ? "," : "INSERT INTO big VALUES ", from + i, rand() * n,
            substr(text, 1, 119), substr(text, 121, 59), i % 2000 == 1999 || i == n - 1 ? ";\n" : "" } }' | sql
}
rows 1 "$ROWS"
files old "$FILES"
# An idle node writes two checkpoints. It has finished when it uses next to no processor time.
ticks() { awk '{ sum += $14 + $15 } END { print sum }' "${statuses[@]/%status/stat}"; }
while used=$(ticks) && sleep 4 && [ $(($(ticks) - used)) -gt 40 ]; do :; done

echo "SQL's p99 without a backup: $(p99 10)"
echo "MiB of the nodes before: $(memory)"
while :; do memory && sleep 0.2; done >memory.txt &
sampler=$!
began=$SECONDS
timed "first backup" plait backup create -q
span=$((SECONDS - began + 1))
kill "$sampler"
echo "MiB at most: $(awk '{ for (i = 1; i <= 3; i++) if ($i > most[i]) most[i] = $i } END { print most[1], most[2], most[3] }' memory.txt)"

before=$(du -sb .backups/default/repository | cut -f1)
rows $((ROWS + 1)) $((ROWS / 100))
files new $((FILES / 100))
plait backup create -q >/dev/null &
echo "SQL's p99 during a backup: $(p99 "$span")"
wait $!
echo "1 % more data adds $(du -sb .backups/default/repository | awk -v before="$before" '{ printf "%.1f", 100 * ($1 / before - 1) }') %"

plait down -q >/dev/null
timed "restore, until the cluster serves" plait backup restore latest -q --into copy >/dev/null
plait down -q --wipe --name copy >/dev/null
restic -q -r .backups/default/repository -p .backups/default/key --no-cache restore latest --include sql --target contents >/dev/null
server=(--no-defaults --datadir="$PWD/maria" --user="$(id -un)")
mariadb-install-db "${server[@]}" --auth-root-authentication-method=normal >/dev/null
mariadbd "${server[@]}" --socket="$PWD/socket" --skip-networking --innodb-buffer-pool-size=2G 2>/dev/null &
maria=$!
mariadb-admin --no-defaults --socket=socket -uroot --wait=30 ping &>/dev/null
timed "MariaDB loads the SQL alone" mariadb --no-defaults --socket=socket -uroot < <(cat contents/sql/*.sql)
