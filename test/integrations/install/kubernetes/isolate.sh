#!/usr/bin/env bash
# The first process in the cluster's namespaces. It ends when its stdin closes, and the kernel then ends all the others
# and drops their mounts and networks.
#
# Usage, in new network, mount, PID, UTS and IPC namespaces: isolate.sh DIRECTORY
set -euo pipefail
[[ $$ == 1 ]] || { echo 'isolate.sh must be the first process of new namespaces' >&2; exit 1; }

mount -t tmpfs tmpfs /run
mount -t tmpfs -o mode=755 tmpfs "$1"
cd "$1"

printf '%s\n' 'nameserver 10.77.0.100' 'search svc.cluster.local cluster.local' 'options ndots:5' >resolv.conf
# With systemd-resolved, this is a link into /run.
resolver=$(readlink -m /etc/resolv.conf)
[[ $resolver != /run/* ]] || install -D /dev/null "$resolver"
mount --bind resolv.conf "$resolver"

# Namespaces do not cover files, cgroups or kernel settings other than those of the network.
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
for target in / /proc/sys $(findmnt --raw --noheadings --submounts --output TARGET /sys); do
  mount -o remount,bind,ro "$target"
done

# No interface leads out of the namespace.
ip link set lo up
ip link add switch up address 02:00:00:00:01:00 type bridge
ip address add 10.77.0.100/24 dev switch
ip route add 10.96.0.0/12 dev switch
for number in {1..9}; do ip route add "10.78.$number.0/24" via "10.77.0.$number"; done
# The kube-proxy of this host must not filter the traffic between the machines.
[[ ! -e /proc/sys/net/bridge ]] || echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables

exec tini -- cat
