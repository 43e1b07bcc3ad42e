# shellcheck shell=sh disable=SC2016
# A container (100.64.5.2) of a node with the rules "$1" tries to connect. A second namespace simulates everything else:
# the node west-1 (10.1.0.11), the cloud's metadata and the internet (192.0.2.1). Prints the targets that answer.
set -eu
mount -t tmpfs tmpfs /run
mkdir /run/netns
ip netns add container
ip netns add others
ip link add veth1 type veth peer name eth0 netns container
ip link add eth0 type veth peer name eth0 netns others
ip link add wg0 type veth peer name wg0 netns others
ip address add 10.2.0.11/32 dev lo
ip address add 169.254.20.10/32 dev lo
ip address add 198.51.100.7/24 dev eth0
for link in lo veth1 eth0 wg0; do ip link set $link up; done
ip route add 100.64.5.2 dev veth1
ip route add default via 198.51.100.1
ip route add 10.1.0.0/24 dev wg0 src 10.2.0.11
sysctl -qw net.ipv4.ip_forward=1
ip -n container address add 100.64.5.2/32 dev eth0
ip -n container address add 100.64.5.3/32 dev eth0
ip -n container link set eth0 up
ip -n container route add 198.51.100.7 dev eth0 src 100.64.5.2
ip -n container route add default via 198.51.100.7 src 100.64.5.2
for address in 198.51.100.1/24 169.254.169.254/32 192.0.2.1/32 10.1.0.11/32; do ip -n others address add $address dev eth0; done
unrouted='10.9.9.9 100.127.0.1 172.20.0.1 192.168.9.9'
for address in $unrouted 172.31.1.1; do ip -n others address add "$address/32" dev eth0; done
for link in eth0 wg0; do ip -n others link set $link up; done
ip -n others route add 100.64.0.0/10 via 198.51.100.7
nft -f "$1"
listen='for port in 22 53 80 3379 6443 10250; do busybox nc -ll -p $port -e true & done
  for port in 22 53 80 3379 6443 10250; do until busybox nc 127.0.0.1 $port < /dev/null; do :; done; done'
sh -c "$listen"
ip -n others link set lo up
ip netns exec others sh -c "$listen"
for target in 169.254.169.254:80 192.0.2.1:80 \
  10.1.0.11:22 10.1.0.11:3379 10.1.0.11:6443 \
  10.2.0.11:22 10.2.0.11:10250 198.51.100.7:22 169.254.20.10:22 169.254.20.10:53; do
  ! ip netns exec container busybox nc -w 2 ${target%:*} ${target#*:} < /dev/null || echo $target
done
# Of the addresses that are not public, only the cloud's gateway is reached through the public interface.
probes=
for address in $unrouted 172.31.1.1; do
  { ! busybox nc -w 2 "$address" 80 < /dev/null || echo "node to $address"; } &
  probes="$probes $!"
done
for address in $unrouted; do
  { ! ip netns exec container busybox nc -w 2 "$address" 80 < /dev/null || echo "container to $address"; } &
  probes="$probes $!"
done
for probe in $probes; do wait "$probe"; done
# A load balancer (10.1.0.11), another node (10.1.0.12) and a server that is not a node connect to ports that kube-proxy
# would forward to the container.
for address in 10.1.0.12 10.1.0.99; do ip -n others address add $address/32 dev eth0; done
nft 'table ip services { chain arrive { type nat hook prerouting priority dstnat;
  ip daddr 10.2.0.11 tcp dport { 30100, 30300 } dnat to 100.64.5.2:80; }; }'
ip -n container link set lo up
ip netns exec container sh -c 'busybox nc -ll -p 80 -e true & until busybox nc 127.0.0.1 80 < /dev/null; do :; done'
for source in 10.1.0.11 10.1.0.12 10.1.0.99; do
  ip -n others route replace 10.2.0.0/24 dev wg0 src $source
  for port in 30100 30300; do
    ! ip netns exec others busybox nc -w 2 10.2.0.11 $port < /dev/null || echo $source to $port
  done
done
# A source address that may belong to another container.
ip -n container route replace default via 198.51.100.7 src 100.64.5.3
! ip netns exec container busybox nc -w 2 192.0.2.1 80 < /dev/null || echo forged
