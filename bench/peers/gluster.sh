#!/usr/bin/env bash
# Starts or stops GlusterFS with three replicas on loopback addresses, as the peer of `plait-bench files`.
#
#   bench/peers/gluster.sh up DIR     creates a volume in DIR, and prints the directory at which it is mounted
#   bench/peers/gluster.sh down DIR   unmounts it, and ends its processes; the files stay in DIR
#
# It needs root, FUSE, and Debian's packages glusterfs-server and glusterfs-client.
set -euo pipefail

readonly VOLUME=peer
[ $# -eq 2 ] || { echo "usage: $0 up|down DIR" >&2; exit 2; }
mkdir -p "$2"
DIR=$(cd "$2" && pwd)
readonly DIR MOUNT="$DIR/mount"

address() { echo "127.1.1.$1"; }
ask() { gluster --mode=script --glusterd-sock="$DIR/node$1/socket" "${@:2}"; }

# Repeats a command until it succeeds, for at most 30 seconds.
patiently() {
    local deadline=$((SECONDS + 30))
    until "$@" >"$DIR/last-answer" 2>&1; do
        if [ "$SECONDS" -ge "$deadline" ]; then
            echo "GlusterFS did not come up: '$*' says: $(cat "$DIR/last-answer"). Run '$0 down $DIR' before the next try." >&2
            exit 4
        fi
        sleep 0.2
    done
}

peers_are_connected() { [ "$(ask 1 peer status | grep -c 'Peer in Cluster (Connected)')" -eq 2 ]; }

up() {
    local n node bricks=()
    command -v glusterd >/dev/null || { echo "glusterd is missing: install the server and the FUSE client of GlusterFS" >&2; exit 5; }
    [ ! -e "$DIR/node1" ] || { echo "$DIR has a volume already; name an empty directory" >&2; exit 6; }
    for n in 1 2 3; do
        node="$DIR/node$n"
        mkdir -p "$node"/{work,run,log,brick}
        glusterd --pid-file="$node/glusterd.pid" --log-file="$node/log/glusterd.log" \
            --xlator-option "management.working-directory=$node/work" \
            --xlator-option "management.run-directory=$node/run" \
            --xlator-option "management.logging-directory=$node/log" \
            --xlator-option "management.glusterd-sockfile=$node/socket" \
            --xlator-option "management.transport.socket.bind-address=$(address "$n")"
        patiently ask "$n" peer status
        bricks+=("$(address "$n"):$node/brick")
    done
    for n in 2 3; do patiently ask 1 peer probe "$(address "$n")"; done
    patiently peers_are_connected
    patiently ask 1 volume create "$VOLUME" replica 3 "${bricks[@]}" force
    patiently ask 1 volume start "$VOLUME"
    mkdir -p "$MOUNT"
    glusterfs --volfile-server="$(address 1)" --volfile-id="$VOLUME" --log-file="$DIR/mount.log" "$MOUNT"
    patiently mkdir -p "$MOUNT/var"
    echo "$MOUNT/var"
}

# Ends the processes named in the pid files, unless a pid belongs to another program by now.
down() {
    local file pid
    if mountpoint -q "$MOUNT"; then umount "$MOUNT"; fi
    while IFS= read -r -d '' file; do
        pid=$(tr -cd '0-9' <"$file")
        if [ -n "$pid" ] && grep -qsaF "$DIR/" "/proc/$pid/cmdline"; then kill "$pid"; fi
    done < <(find "$DIR" -path '*/brick' -prune -o -name '*.pid' -print0)
}

case $1 in
up | down) "$1" ;;
*) echo "usage: $0 up|down DIR" >&2; exit 2 ;;
esac
