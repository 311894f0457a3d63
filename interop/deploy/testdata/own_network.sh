# Runs a command in a network namespace of its own, on the bridge of the pods. Chromium ends all its connections when an
# interface of its namespace comes or goes, and each pod of another test has one on the machine.
ip netns add browser
ip link add browser up master pods type veth peer name eth0 netns browser
ip -n browser link set eth0 addrgenmode none # an address of IPv6 would appear seconds later
ip -n browser link set lo up
ip -n browser link set eth0 up
ip -n browser address add 10.200.255.1/16 dev eth0
ip -n browser route add default via 10.200.0.1
exec ip netns exec browser "$@"
