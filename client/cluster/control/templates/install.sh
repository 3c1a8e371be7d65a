#!/bin/sh
# Installs one node of a Plait cluster on this machine, and starts it. Run it as root:
#
#   sh install.sh --new    for a new cluster, once on each of its three machines
#   sh install.sh --join   on a machine that replaces a lost one; the two others send it all data
#   sh install.sh          after you have changed node.toml or the keys in this directory
#
# It never changes the node's data. A file that it replaces stays beside the new one, with a number.
set -eu
umask 022
node=@@NODE@@
cluster=@@CLUSTER@@
user=@@USER@@
dir=@@DIRECTORY@@
program=@@PROGRAM@@
mounts=@@MOUNTS@@
unit=plait-$node.service
units=/etc/systemd/system

refuse() {
    printf '%s\n  why:  %s\n  next: %s\n' "$2" "$3" "$4" >&2
    exit "$1"
}
as_node() { (cd / && runuser -u "$user" -- "$@"); }
put() { install --compare --backup=numbered "$@"; }

case "$*" in
'' | --new | --join) ;;
*) refuse 2 "'$*' is no option" "there are --new and --join" "read the first lines of $0" ;;
esac
[ "$(id -u)" = 0 ] || refuse 5 "$node can't be installed" "only root may add a user and a unit" "run it with sudo"
cd "$(dirname "$0")"
[ -x "$program" ] || refuse 5 "$program is missing" "the unit runs this program" \
    "copy plait-node there, or link it: the package has it in /usr/bin"
"$program" --config node.toml config >/dev/null
if [ -n "$(ls -A "$dir" 2>/dev/null)" ] && [ "$(cat "$dir/member" 2>/dev/null)" != "$cluster $node" ]; then
    refuse 7 "$dir is in use" "it has files that are not those of $node of this cluster" "move them away first"
fi
if [ -e "$units/$unit" ] && ! grep -qF "$cluster" "$units/$unit"; then
    refuse 7 "$units/$unit exists" "it is not of this cluster" "stop that unit and remove it first"
fi
if [ ! -e "$dir/node/data/identity" ] && [ $# = 0 ]; then
    refuse 2 "$node has no data on this machine" "it must either found a cluster or join one" \
        "add --new if the cluster is new, and --join if the two other nodes have its data"
fi

id "$user" >/dev/null 2>&1 || useradd --system --user-group --home-dir /nonexistent --shell /usr/sbin/nologin "$user"
group=$(id -g "$user")
as_node test -x "$program" ||
    refuse 5 "$user can't run $program" "the file or a directory above it is closed" "let all users run it"
mkdir -p "$dir"
[ -e "$dir/member" ] || echo "$cluster $node" >"$dir/member"
as_node test -x "$dir" ||
    refuse 5 "$user can't enter $dir" "this directory or one above it is closed" "let all users enter it"
install -d -o "$user" -g "$group" -m 700 "$dir/etc" "$dir/node"
# Ubuntu's AppArmor lets a user mount below /mnt, but not in the node's directory. So that has only a link.
if [ ! -d "$dir/mnt" ] && install -d -o "$user" -g "$group" -m 755 "$mounts" && as_node test -x "$mounts"; then
    ln -sfn "$mounts" "$dir/mnt"
fi
install -d -o "$user" -g "$group" -m 755 "$dir/mnt/"
put -o "$user" -g "$group" -m 600 node.toml admin-ca.pem ca.pem node.pem node.key sql.pem sql.key "$dir/etc"
if [ "$*" = --new ] && [ ! -e "$dir/node/data/identity" ]; then
    as_node "$program" --config "$dir/etc/node.toml" init
fi
mkdir -p "$units"
put -m 644 "$unit" "$units"

if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl enable "$unit"
    systemctl restart "$unit"
    echo "$node is started. Its log: journalctl -u $unit"
else
    echo "$node is installed, but not started: systemd does not run here. Start the command in $units/$unit as $user."
fi
