#!/usr/bin/env bash
# Measures the memory of the shop's four environments, and how long deploys without hooks hold Production's requests.
#
#   bench/deploy.sh DIR [PORT_BASE]
#
# It needs plait, the site's programs, restic, git, FUSE, and 400 ports. DIR must be new.
set -euo pipefail
[ $# -ge 1 ] || { echo "usage: $0 DIR [PORT_BASE]" >&2; exit 2; }
mkdir "$1"
cd "$1"
export PLAIT_HOME=$PWD PLAIT_PORT_BASE=${2:-24400}
readonly ALL=(integration staging production master)
plait project init shop >/dev/null
cd shop
trap 'touch "$PLAIT_HOME/end"; wait; plait environment down -q --wipe "${ALL[@]}" &>/dev/null || true' EXIT

plait environment up -q "${ALL[@]}" &>/dev/null
mapfile -t urls < <(plait environment ls --json | grep -o '"url":"[^"]*' | cut -d'"' -f4)
for url in "${urls[@]}"; do curl -sf --noproxy '*' -Z -o /dev/null "${url}search?q=[1-200]" >/dev/null 2>&1; done
# Each process of the environments has inherited this variable.
grep -lzxF "PLAIT_HOME=$PLAIT_HOME" /proc/[0-9]*/environ 2>/dev/null | sed 's/environ$/smaps_rollup/' >../processes || true
# NGINX and PHP overwrite their variables, but they work in the directory.
find /proc/[0-9]*/cwd -maxdepth 0 -lname "$PLAIT_HOME/shop-*" 2>/dev/null | sed 's/cwd$/smaps_rollup/' >>../processes || true
{ sort -u ../processes | xargs cat 2>/dev/null || true; } | awk '/^Pss:/ { sum += $2; n++ } END { printf "memory: %d MiB in %d processes\n", sum / 1024, n }'

sed -i '/^hooks:/,/^crons:/{/^crons:/!d}' .magento.app.yaml
while [ ! -e ../end ]; do curl -s --noproxy '*' -o /dev/null -w '%{http_code} %{time_total}\n' "${urls[2]}cart"; done >../requests &
for round in 1 2 3 4 5; do
    echo "$round" >round
    git add -A
    git -c user.name=bench -c user.email=bench@localhost commit -qm "round $round"
    git branch -f staging
    git branch -f production
    plait deploy production -q | head -1
done
awk '{ bad += $1 != 200; if ($2 > max) max = $2 } END { printf "%d of %d requests failed; the longest took %.2f s\n", bad, NR, max }' ../requests
