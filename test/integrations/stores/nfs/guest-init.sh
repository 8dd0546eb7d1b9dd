#!/bin/sh
# The first process of the guest (guest.ts). It exports two ext4 disks with the kernel's NFS server, gives each of the
# clients a, b and c its own network namespace, and runs the test program. mounts.ts mounts the exports.
tools=$PACKAGES/usr/sbin:$PACKAGES/sbin:$PACKAGES/bin
export PATH="$tools:/run/busybox:/usr/bin:/bin" TMPDIR=/run/tmp TAP_TIMEOUT=0
export LD_LIBRARY_PATH="$PACKAGES/usr/lib/x86_64-linux-gnu:$PACKAGES/lib/x86_64-linux-gnu"

mount_system_directories() {
  busybox mount -t proc proc /proc
  busybox mount -t sysfs sys /sys
  for directory in /run /etc /var/lib /mnt; do busybox mount -t tmpfs tmpfs $directory; done
  mkdir -p /run/busybox /run/tmp /run/exchange /run/rpcbind /var/lib/nfs/v4recovery
  busybox --install -s /run/busybox
  mount -t hostfs -o "$EXCHANGE" hostfs /run/exchange
  printf '%s\n' 'root:x:0:0::/:/bin/sh' '_rpc:x:1:1::/:/bin/false' > /etc/passwd
  printf '%s\n' 'tcp 6' 'udp 17' > /etc/protocols
  printf '%s\n' 'sunrpc 111/tcp portmapper' 'sunrpc 111/udp portmapper' 'nfs 2049/tcp' > /etc/services
  cp "$PACKAGES/etc/netconfig" /etc
}

load_modules() {
  directory=$(echo "$PACKAGES"/usr/lib/uml/modules/*)
  # Each line of modules.dep lists a module before those that it needs.
  for name in loop veth nfsd nfsv3 nfsv4; do grep "^[^:]*/$name.ko:" "$directory/modules.dep" | tr -d : | tr ' ' '\n' | tac; done |
    awk '!seen[$0]++' | while read -r module; do insmod "$directory/$module"; done
}

# Inodes of 128 bytes have timestamps of one second.
export_disk() {
  mkdir "/mnt/$1"
  truncate -s 64M "/run/$1.img"
  mke2fs -q -b 4096 -I "$2" -O has_journal,extent,dir_index,filetype "/run/$1.img"
  mount -t ext4 -o loop "/run/$1.img" "/mnt/$1"
  exportfs -i -o "rw,sync,insecure,no_root_squash,no_subtree_check,fsid=$2" "*:/mnt/$1"
}

start_server() {
  ip link set lo up
  mount -t nfsd nfsd /proc/fs/nfsd
  touch /var/lib/nfs/etab /var/lib/nfs/rmtab
  exportfs -i -o ro,insecure,no_subtree_check,fsid=0 '*:/mnt'
  export_disk fine 256
  export_disk coarse 128
  rpcbind
  rpc.mountd
  rpc.nfsd --grace-time 10 --lease-time 90
}

add_client() {
  ip netns add "$1"
  ip link add "to-$1" type veth peer name server netns "$1"
  ip address add "10.0.$2.1/24" dev "to-$1"
  ip link set "to-$1" up
  ip -netns "$1" address add "10.0.$2.2/24" dev server
  ip -netns "$1" link set server up
  ip -netns "$1" link set lo up
}

(
  set -e
  mount_system_directories
  load_modules
  start_server
  add_client a 1
  add_client b 2
  add_client c 3
  set +e
  sh /run/exchange/command > /run/exchange/output 2>&1
  echo $? > /run/exchange/status
  umount /run/exchange
)
busybox poweroff -f -n
