#!/usr/bin/env bash
# The first process of a machine, which runs containerd, the kubelet and kube-proxy. Its disk is the directory
# machine-NUMBER, which survives a power-off.
#
# Usage, in the cluster's directory and in the machine's new namespaces: machine.sh NUMBER CNI_DIRECTORY
set -euo pipefail
[[ $$ == 1 ]] || { echo 'machine.sh must be the first process of new namespaces' >&2; exit 1; }

number=$1
plugins=$2
name=machine-$number
disk=$PWD/$name
mkdir -p "$disk"/{lib,log,cni,settings} "$disk"/volumes/{1..4}
hostname "$name"

# The new /proc is writable again.
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
# The kubelet insists on changing these settings, so it gets copies.
for setting in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops} kernel/keys/root_max{keys,bytes}; do
  cat "/proc/sys/$setting" >"$disk/settings/${setting##*/}"
  mount --bind "$disk/settings/${setting##*/}" "/proc/sys/$setting"
done
mount -t tmpfs tmpfs /run
mount --bind "$disk/lib" /var/lib
mount --bind "$disk/log" /var/log
mount --make-rshared /

ip link set lo up
ip link set eth0 up
ip address add "10.77.0.$number/24" dev eth0
ip route add default via 10.77.0.100
for other in {1..9}; do
  [[ $other == "$number" ]] || ip route add "10.78.$other.0/24" via "10.77.0.$other"
done
echo 1 >/proc/sys/net/ipv4/ip_forward

cat >"$disk/cni/pods.conflist" <<END
{
  "cniVersion": "0.4.0",
  "name": "pods",
  "plugins": [
    { "type": "ptp", "ipam": { "type": "host-local", "subnet": "10.78.$number.0/24", "routes": [{ "dst": "0.0.0.0/0" }] } }
  ]
}
END

cat >"$disk/containerd.toml" <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.monitor.v1.cgroups"]

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "$plugins", conf_dir = "$disk/cni" }
END

cat >"$disk/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDNS: [10.77.0.100]
clusterDomain: cluster.local
resolvConf: ''
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
volumePluginDir: /var/lib/kubelet/volume-plugins
makeIPTablesUtilChains: false
# A changed secret reaches a pod within this period, by default a minute.
syncFrequency: 5s
# The machine has no cgroups, memory or disk of its own to manage.
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
oomScoreAdj: 0
localStorageCapacityIsolation: false
evictionHard: { memory.available: 0% }
imageGCHighThresholdPercent: 100
END

containerd --config "$disk/containerd.toml" &>>"$disk/log/containerd.log" &
until [[ -S /run/containerd/containerd.sock ]]; do
  kill -0 $!
  sleep 0.1
done
if [[ ! -e $disk/lib/kubelet ]]; then ctr --namespace k8s.io images import images.tar; fi
kubelet --config "$disk/kubelet.yaml" --kubeconfig "$KUBECONFIG" --node-ip "10.77.0.$number" &>>"$disk/log/kubelet.log" &
kube-proxy --config kube-proxy.json &>>"$disk/log/kube-proxy.log" &

# The machine fails as soon as one of its services does.
wait -n
