# The first process of one node's namespaces for mounts, processes and the network. When it ends, all of them go.
#
# $1 is the node's number. $2 is `create` if it makes the volume.
# It says `apart`, waits for a line that tells it that eth0 exists, and says `started` when the volume is.
set -eu
umask 022
[ $$ -eq 1 ] || { echo "this script needs namespaces of its own" >&2; exit 1; }

# A copy of another node's mount would keep that mount alive.
umount --all --lazy --no-canonicalize --types fuse.glusterfs,fuse.plait || true
# GlusterFS has its paths built in. From here on they lead to the node's directory.
mount -n --no-canonicalize --bind state /var/lib
mount -n --no-canonicalize --bind log /var/log
mount -n -t tmpfs plait /run
mkdir /run/brick
mount -n --no-canonicalize --bind brick /run/brick

echo apart
read -r _
ip link set lo up
ip address add "10.0.$1.2/24" dev eth0
ip link set eth0 up
ip route add 10.0.0.0/16 via "10.0.$1.1"

glusterd --no-daemon --volfile /var/lib/glusterd.vol --log-file /dev/stderr --log-level WARNING >&2 &
glusterd=$!

ask() { gluster --mode=script "$@" >&2; }
shows() { gluster --mode=script volume info files 2>/dev/null | grep -q "$1"; }
has_peers() { [ "$(gluster peer status 2>/dev/null | grep -c 'in Cluster (Connected)')" -eq 2 ]; }
patiently() { until "$@"; do kill -0 "$glusterd"; sleep 0.3; done; }
brick() { echo "10.0.$1.2:/run/brick/files"; }
create() { shows Status || ask volume create files replica 3 "$(brick 1)" "$(brick 2)" "$(brick 3)" force; }
start() { shows 'Status: Started' || ask volume start files; }

if [ "$2" = create ]; then
    patiently has_peers
    patiently create
    patiently ask volume set files cluster.heal-timeout 5
    patiently start
fi
patiently shows 'Status: Started'
echo started
wait "$glusterd"
