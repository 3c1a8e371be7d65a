#!/bin/sh -e
# Orders before and after a failover, and then sweeps the shop. Run it after `docker compose up --wait`.
in_plait() { docker compose exec -T plait "$@"; }
order() { in_plait curl -fsS --retry 5 --retry-connrefused -X POST "http://app:8080/$1"; }

order ann
in_plait plait kill leader
order bob
in_plait plait sql -e "SELECT COUNT(*) FROM orders WHERE buyer IN ('ann', 'bob')" | grep -w 2
in_plait plait up

# The shop must ask Sentinel again, which names the proxy during a sweep.
in_plait plait cache CLIENT KILL TYPE normal
# shellcheck disable=SC2016
in_plait plait sweep --reset --out sweep --command 'curl -fsS -X POST http://app:8080/$PLAIT_ORDER' "$@"
