#!/usr/bin/env bash
# Starts a Kubernetes of one machine inside the namespaces of isolate.sh, with which it ends.
# Its programs are on the PATH. $1 is the folder of the CNI plugins. The logs are in /var/log.
set -euo pipefail
grep -q isolate.sh /proc/1/cmdline || { echo "this changes network and mounts: run it through isolate.sh" >&2; exit 1; }
cp -r "$(dirname "$0")" /run/kubernetes
cd /run/kubernetes
ln -s "$1" plugins
machine=10.200.0.1

start() { { "$@" || tail -n 5 "/var/log/$1" >failed; } &>"/var/log/$1" & }
await() {
  until "$@" &>/dev/null; do
    [ ! -e failed ] || { cat failed; exit 1; }
    sleep 1
  done
}
# cover FILE TEXT replaces a file for these namespaces alone.
cover() { echo "$2" >"${1##*/}" && mount --bind "${1##*/}" "$1"; }

# Each pod would add an address to the machine, and Chromium drops its connections at such a change.
[ ! -d /proc/sys/net/ipv6 ] || echo 1 >/proc/sys/net/ipv6/conf/default/disable_ipv6
ip link add pods address 02:00:00:00:00:01 up type bridge
ip address add $machine/16 dev pods
ip route add default dev pods
# The addresses of the provider and the proxies; see Corefile.
for n in 1 2 3; do ip address add 10.201.0.$n/32 dev lo; done
cover /etc/resolv.conf "nameserver $machine"
# The kubelet requires these values, which the machine must not get.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1; do cover "/proc/sys/${setting%=*}" "${setting#*=}"; done
mount --make-rshared /

ottla cluster certs $machine --dir certs
key=certs/$machine.pem
echo secret,admin,1,system:masters >tokens
start containerd --config containerd.toml
start etcd --data-dir etcd --unsafe-no-fsync --experimental-watch-progress-notify-interval 5s
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $machine --service-cluster-ip-range 10.96.0.0/16 \
  --tls-{cert,private-key}-file=$key --service-account-{key,signing-key}-file=$key --service-account-issuer test \
  --token-auth-file tokens --authorization-mode RBAC --kubelet-preferred-address-types InternalIP
await kubectl get --raw /readyz
start kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --root-ca-file certs/ca.pem --flex-volume-plugin-dir /run/flex
start kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
start kubelet --kubeconfig "$KUBECONFIG" --hostname-override machine --node-ip $machine --config kubelet.yaml
start kube-proxy --kubeconfig "$KUBECONFIG" --hostname-override machine --conntrack-max-per-core 0 --conntrack-tcp-timeout-{established,close-wait}=0
start coredns

# The image whose process holds the namespaces of a pod.
tar -chf layer.tar -C "$(dirname "$(command -v catatonit)")" catatonit
printf '{"os": "linux", "architecture": "%s", "config": {"Entrypoint": ["/catatonit", "-P"]}, "rootfs": {"type": "layers", "diff_ids": ["sha256:%.64s"]}}' \
  "$(dpkg --print-architecture)" "$(sha256sum layer.tar)" >pause.json
echo '[{"RepoTags": ["localhost/pause:1"], "Config": "pause.json", "Layers": ["layer.tar"]}]' >manifest.json
tar -c manifest.json pause.json layer.tar | ctr -n k8s.io images import -

# A volume serves one claim, and is not used again.
for n in $(seq 50); do
  mkdir -p "/var/lib/volumes/$n/lost+found"
  sed "s/NUMBER/$n/" volume.yaml
done | kubectl create -f -
for name in {PodMonitor,PrometheusRule}.monitoring.coreos.com/v1 \
  {IngressRoute{,TCP,UDP},{Middleware,ServersTransport}{,TCP},TLSOption,TLSStore,TraefikService}.traefik.io/v1alpha1; do
  kind=${name%%.*} api=${name#*.}
  sed "s/KIND/$kind/; s/PLURAL/${kind,,}s/; s/GROUP/${api%/*}/; s/VERSION/${api#*/}/" kind.yaml
done | kubectl create -f -
await kubectl wait --for condition=Ready node/machine
