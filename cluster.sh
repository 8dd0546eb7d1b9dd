#!/usr/bin/env bash
# Manages a local development cluster. Node N is member nN, with HTTP port 7100+N, peer port 7200+N, and its data in
# .holdfast/nN. Commands are idempotent, and commands for different nodes can run concurrently.
#
# The script acts only on the nodes of its own data directory. Process IDs are reused, and the port of a stopped node can
# belong to another cluster, so neither of them identifies a node.
#
# The script must work with Bash 3.2, which macOS ships. There, `set -u` rejects the expansion of an empty array.
set -euo pipefail
# With this variable, `cd` can choose another directory, and prints its path.
unset CDPATH

usage() {
  cat <<'TEXT'
Usage: ./cluster.sh COMMAND

Manage a local development cluster.

Cluster:
  up [1|3|5]          build if needed, start all nodes, and wait until ready
                      --secure: create the cluster with TLS and access keys
                      --redis: also serve the Redis and Sentinel protocols
  down                stop all nodes
  restart             rolling restart that keeps all locks; rebuilds if needed
  status              show the status of every node
  logs [N]            show recent log lines of node N, or of all nodes
  wipe                stop all nodes and delete their data

Nodes:
  start N             start node N; waits only a few seconds for quorum
  stop N              stop node N gracefully, transferring leadership first
  kill N              kill node N with SIGKILL

Membership:
  add N               start a new node N (1 to 9) and wait until it is a voter
  remove N            remove node N, running or not, and delete its data
  replace N           readmit node N after it has lost its data directory

Backups:
  backup FILE         save a backup to a new file while the nodes keep running
  restore FILE [3|5]  bootstrap a new cluster from a backup (wipe first); it
                      grants no locks until the old leases have expired

Environment:
  HOLDFAST_HTTP_BASE      node N serves clients on this port + N (default: 7100)
  HOLDFAST_PEER_BASE      the same for peers (default: 7200)
  HOLDFAST_REDIS_BASE     the same for Redis clients, with --redis (default: 7300)
  HOLDFAST_SENTINEL_BASE  the same for Sentinel, with --redis (default: 7400)
  HOLDFAST_FOLDER         data directory (default: .holdfast beside this script)

Other variables are passed on to the nodes; see `holdfast serve --help`.
TEXT
}

say() { printf '%s\n' "$*"; }
fail() { printf 'cluster.sh: %s\n' "$*" >&2; exit 1; }

# Prints the absolute path without symbolic links.
canonical_path() {
  if [[ -d $1 ]]; then (cd "$1" && pwd -P)
  else say "$(cd "$(dirname "$1")" 2>/dev/null && pwd -P || dirname "$1")/$(basename "$1")"; fi
}

# Prints the file behind any symbolic links. Older releases of macOS lack `readlink -f`.
follow_links() {
  local path=$1 target
  while [[ -L $path ]]; do
    target=$(readlink "$path")
    [[ $target == /* ]] || target=$(dirname "$path")/$target
    path=$target
  done
  say "$path"
}

root=$(cd -P "$(dirname "$(follow_links "${BASH_SOURCE[0]}")")" && pwd)
main=$root/build/src/main.js
dir=${HOLDFAST_FOLDER:-$root/.holdfast}
[[ $dir == /* ]] || dir=$PWD/$dir
dir=$(canonical_path "$dir")

# ---- settings

# The cluster's size (0 if there is none) and base ports. They are saved when the cluster is created, so that later
# commands do not depend on the environment.
size=0 http_base=${HOLDFAST_HTTP_BASE:-7100} peer_base=${HOLDFAST_PEER_BASE:-7200}
[[ ! -f $dir/cluster ]] || read -r size http_base peer_base <"$dir/cluster"

# Whether the cluster has ever started. A start that fails early can leave a directory in which it has not.
is_bootstrapped() {
  local file
  for file in "$dir"/n[1-9]/founding; do [[ -f $file ]] && return 0; done
  return 1
}

need_saved_ports() {
  [[ ${HOLDFAST_HTTP_BASE:-$http_base} != "$http_base" || ${HOLDFAST_PEER_BASE:-$peer_base} != "$peer_base" ]] || return 0
  local advice='To use other ports, first run ./cluster.sh wipe'
  if is_bootstrapped; then
    advice="For a second cluster, set HOLDFAST_FOLDER to another directory.
$advice without these variables, which deletes the cluster's data"
  fi
  fail "the cluster in $dir uses base ports $http_base and $peer_base. Unset HOLDFAST_HTTP_BASE and HOLDFAST_PEER_BASE.
$advice"
}

# The base ports for Redis and Sentinel, which `up --redis` saves. They are empty while these ports are off.
redis_base= sentinel_base=
[[ ! -f $dir/redis ]] || read -r redis_base sentinel_base <"$dir/redis"

# Reads the node numbers. After a membership change, they come from the file `members`.
read_nodes() {
  local n
  if [[ -f $dir/members ]]; then nodes=$(<"$dir/members")
  else nodes=$(for ((n = 1; n <= size; n++)); do say "$n"; done); fi
  size=$(($(wc -w <<<"$nodes")))
}
read_nodes

is_member() { [[ $nodes == *$1* ]]; }

# Prints the members, and any node that an interrupted or failed `add` has left behind.
known_nodes() {
  local n
  for n in {1..9}; do
    if is_member "$n" || [[ -f $dir/n$n.pid ]]; then say "$n"; fi
  done
}

members() {
  local n list=()
  for n in $nodes; do list+=("n$n=127.0.0.1:$((peer_base + n))"); done
  (IFS=,; say "${list[*]}")
}

url() { say "$scheme://127.0.0.1:$((http_base + $1))"; }

# Prints the addresses at which node N serves clients.
addresses() {
  say "$(url "$1")${redis_base:+  Redis port $((redis_base + $1))  Sentinel port $((sentinel_base + $1))}"
}

endpoints() {
  local n list=()
  for n in $nodes; do list+=("$(url "$n")"); done
  (IFS=,; say "${list[*]}")
}

cli() { node "$root/build/src/cli/main.js" "$@"; }

# Runs the CLI against the running nodes. Omitting the others would not be enough, because the CLI learns their addresses
# from the cluster.
holdfast() {
  local n stopped=
  for n in $nodes; do is_up "$n" || stopped+=${stopped:+,}$(url "$n"); done
  HOLDFAST_ENDPOINTS=$(endpoints) HOLDFAST_STOPPED_ENDPOINTS=$stopped cli "$@"
}

# ---- TLS and keys

# A cluster uses TLS and keys if its directory has the file `env`, which users source. This script uses the admin key.
read_security() {
  scheme=http
  if [[ ! -f $dir/env ]]; then
    # The shell may still have the variables of a secure cluster that was wiped.
    [[ ${HOLDFAST_CA_FILE:-} != "$dir/tls/ca.pem" ]] || unset HOLDFAST_{KEY,CA,ACCESS}_FILE
    return 0
  fi
  scheme=https
  unset HOLDFAST_KEY
  export HOLDFAST_KEY_FILE=$dir/admin.key HOLDFAST_CA_FILE=$dir/tls/ca.pem NODE_EXTRA_CA_CERTS=$dir/tls/ca.pem
}
read_security

make_secure() {
  local output
  [[ -f $dir/tls/ca.pem ]] || cli tls ca --dir "$dir/tls" >/dev/null
  output=$(
    umask 077
    cli key add admin --administer --file "$dir/access.json" 2>&1 >"$dir/admin.key" &&
      cli key add demo --hold demo/ --file "$dir/access.json" 2>&1 >"$dir/demo.key"
  ) || fail "$output"
  write_env
  read_security
}

write_env() {
  printf 'export %s=%q\n' HOLDFAST_ENDPOINTS "$(scheme=https endpoints)" HOLDFAST_CA_FILE "$dir/tls/ca.pem" \
    HOLDFAST_KEY_FILE "$dir/demo.key" HOLDFAST_ACCESS_FILE "$dir/access.json" >"$dir/env"
}

# Exports the TLS and access settings for starting node N, and creates its certificate if needed.
use_certificate() {
  local own=$dir/tls/n$1
  [[ -f $own.pem ]] || cli tls cert "n$1" --dir "$dir/tls" >/dev/null
  export HOLDFAST_{HTTP,PEER}_CERT="$own.pem" HOLDFAST_{HTTP,PEER}_KEY="$own.key" HOLDFAST_PEER_CA="$dir/tls/ca.pem"
  export HOLDFAST_ACCESS_FILE=$dir/access.json HOLDFAST_AUDIT_FILE=$dir/audit.log
}

# ---- inspecting nodes

# The command line of a process, arguments separated by spaces; empty if it has ended or is a zombie.
command_of() {
  if [[ -d /proc/self ]]; then tr '\0' ' ' 2>/dev/null <"/proc/$1/cmdline" || true
  else ps -o args= -p "$1" 2>/dev/null || true; fi
}

# Prints the data directories whose Raft logs are open in the given file descriptors of /proc. Each path starts at the
# root of its process, because the same name can mean another directory in a container.
open_directories_in() {
  printf '%s\n' "$@" | QUOTING_STYLE=literal xargs ls -ld 2>/dev/null |
    sed -n 's|.* \(/proc/[0-9]*\)/fd/[0-9]* -> \(/.*\)/log/LOCK$|\1/root\2|p' || true
}

# Prints the data directory whose Raft log a process has open, under its current name. Prints nothing if that is unknown.
open_directory_of() {
  if [[ -d /proc/self ]]; then open_directories_in "/proc/$1/fd"/*
  else lsof -b -n -P -Fn -p "$1" 2>/dev/null | sed -n 's|^n\(/.*\)/log/LOCK$|\1|p' || true; fi
}

# Prints the IDs of the Holdfast nodes on this machine.
node_processes() {
  local process program
  if [[ ! -d /proc/self ]]; then
    pgrep -f /build/src/main.js || true
    return
  fi
  for process in /proc/[0-9]*; do
    { read -r -d '' _ && read -r -d '' program; } 2>/dev/null <"$process/cmdline" || continue
    [[ $program != */build/src/main.js ]] || say "${process#/proc/}"
  done
}

# Whether process PID is node N of this directory, whichever checkout has started it.
is_node() {
  local pid=$1 n=$2 command recorded opened
  command=$(command_of "$pid")
  [[ $command == *"/build/src/main.js --id n$n "*" --http 127.0.0.1:$((http_base + n)) "*" --data "* ]] || return 1
  local data=${command##* --data }
  data=${data%/n$n*}
  recorded=$(recorded_pid "$n")
  [[ $pid == "$recorded" && $data -ef $dir ]] && return
  # The open files follow a directory that is renamed, and tell it from a copy.
  opened=$(open_directory_of "$pid")
  if [[ -d $opened ]]; then
    [[ $opened -ef $dir/n$n ]]
    return
  fi
  # A move to another file system deletes the directory that the node was started in.
  [[ $pid == "$recorded" && ! -e $data ]]
}

recorded_pid() { cat "$dir/n$1.pid" 2>/dev/null || true; }

# Prints the process ID of node N if it runs. The PID file can be stale or missing.
pid_of() {
  local n=$1 pid
  pid=$(recorded_pid "$n")
  if [[ -n $pid ]] && is_node "$pid" "$n"; then
    say "$pid"
    return
  fi
  for pid in $(node_processes); do
    is_node "$pid" "$n" || continue
    say "$pid"
    return
  done
  return 1
}

is_running() { pid_of "$1" >/dev/null; }

# A node holds a lock on its log file for as long as it runs. This also reveals a node whose process is not visible, such
# as one in a container that shares the directory.
is_log_locked() {
  [[ -f $dir/n$1.log ]] && command -v flock >/dev/null && ! flock -s -n 0 <"$dir/n$1.log"
}

# Whether any visible process has the Raft log of node N open. This reveals a node that was started by hand.
is_data_open() {
  local opened
  if [[ ! -d /proc/self ]]; then
    lsof -t "$dir/n$1/log/LOCK" &>/dev/null
    return
  fi
  while IFS= read -r opened; do
    [[ $opened -ef $dir/n$1 ]] && return 0
  done <<<"$(open_directories_in /proc/[0-9]*/fd/*)"
  return 1
}

is_in_use() { is_log_locked "$1" || is_data_open "$1"; }

# Whether node N runs, even where this script cannot signal it.
is_up() { is_running "$1" || is_in_use "$1"; }

# Prints the status code of GET PATH at PORT, or nothing if there is no response. Bash cannot speak TLS, and starting
# Node.js is slow, so a secure port is first probed without TLS.
http_status() {
  local code
  code=$(plain_http_status "$@")
  [[ $scheme == https && -n $code ]] || { say "$code"; return; }
  node -e 'fetch(process.argv[1], { signal: AbortSignal.timeout(2000) })
    .then(({ status }) => status, () => process.argv[2]).then((code) => process.stdout.write(`${code}\n`, () => process.exit()))' \
    "https://127.0.0.1:$1$2" "$code"
}

plain_http_status() {
  (
    exec 3<>"/dev/tcp/127.0.0.1/$1" || exit 1
    printf 'GET %s HTTP/1.0\r\n\r\n' "$2" >&3
    IFS=' ' read -r -t 2 _ code _ <&3 && say "$code"
  ) 2>/dev/null || true
}

# ---- ports

is_listening() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# Prints the variable and the value of every base port in use, a pair on each line.
bases() {
  say "HOLDFAST_HTTP_BASE $http_base"
  say "HOLDFAST_PEER_BASE $peer_base"
  [[ -z $redis_base ]] || printf '%s\n' "HOLDFAST_REDIS_BASE $redis_base" "HOLDFAST_SENTINEL_BASE $sentinel_base"
}

# Fails unless the base ports give every node valid ports of its own.
check_bases() {
  local variable base n ports=' '
  while read -r variable base; do
    [[ $base =~ ^[1-9][0-9]{0,4}$ ]] && ((base + size <= 65535)) ||
      fail "$variable must be a number from 1 to $((65535 - size)), but is $base"
    for n in $nodes; do
      [[ $ports != *" $((base + n)) "* ]] || fail "the nodes would use port $((base + n)) twice. Set $variable to another value"
      ports+="$((base + n)) "
    done
  done <<<"$(bases)"
}

# Fails if another program listens on a port of the given nodes. The message names every port, so that one change of the
# variables is enough.
check_ports() {
  local variable base n taken conflicts=
  while read -r variable base; do
    taken=
    for n; do ! is_listening $((base + n)) || taken+=${taken:+, }$((base + n)); done
    [[ -z $taken ]] || conflicts+=$'\n'"  $taken (from $variable=$base)"
  done <<<"$(bases)"
  [[ -z $conflicts ]] || fail "these ports are in use by another program, so nothing was changed:$conflicts
$(conflict_advice)"
}

conflict_advice() {
  if [[ ! -f $dir/cluster ]]; then
    say 'Stop that program, or set these variables to other base ports'
    return
  fi
  say "Stop that program, or move this cluster to other ports:"
  say '  HTTP and peer: run ./cluster.sh wipe, which deletes its data, and set HOLDFAST_HTTP_BASE and HOLDFAST_PEER_BASE'
  [[ -z $redis_base ]] ||
    say '  Redis: run ./cluster.sh down, set HOLDFAST_REDIS_BASE and HOLDFAST_SENTINEL_BASE, and run ./cluster.sh up --redis'
}

# ---- one node

# Runs the remaining arguments while holding node N's lock file. On systems without flock, runs them unlocked.
with_node() {
  local n=$1
  shift
  if command -v flock >/dev/null; then
    ( flock 9; "$@" "$n" ) 9>"$dir/n$n.lock"
  else
    "$@" "$n"
  fi
}

start_node() {
  local n=$1 log=$dir/n$1.log port=$((http_base + $1)) pid
  if is_running "$n"; then
    wait_healthy "$n" "$(pid_of "$n")"
    return
  fi
  need_http_port "$n"
  mkdir -p "$dir/n$n"
  [[ $scheme == http ]] || use_certificate "$n"
  local membership=(--members "$(members)")
  # After a membership change, initial members also use --join, so that an empty disk cannot bootstrap a second cluster.
  if [[ -f $dir/members ]] || ! is_member "$n"; then
    membership=(--join "$(members)" --peer-address "127.0.0.1:$((peer_base + n))")
  fi
  local listen=(--http "127.0.0.1:$port" --peer-listen "127.0.0.1:$((peer_base + n))")
  [[ -z $redis_base ]] || listen+=(--redis "127.0.0.1:$((redis_base + n))" --sentinel "127.0.0.1:$((sentinel_base + n))")
  # Detach the node from the terminal, and close the lock file descriptor in it.
  detached node "$main" --id "n$n" "${membership[@]}" "${listen[@]}" --http-url "$(url "$n")" --data "$dir/n$n" \
    </dev/null >>"$log" 2>&1 9>&- &
  pid=$!
  say "$pid" >"$dir/n$n.pid"
  wait_healthy "$n" "$pid"
}

# The response of another program would be taken for that of node N. The node itself reports a conflict on its other ports.
need_http_port() {
  local port=$((http_base + $1))
  [[ -n $(http_status "$port" /healthz) ]] || return 0
  ! is_in_use "$1" || fail "n$1 is already running, but this script did not start it or cannot see its process"
  fail "port $port is in use by another program. $(conflict_advice)"
}

detached() {
  # See is_log_locked. If the lock is taken, the node reports that its data directory is in use.
  ! command -v flock >/dev/null || flock -n 1 || true
  if command -v setsid >/dev/null; then exec setsid "$@"; else exec "$@"; fi
}

wait_healthy() {
  local n=$1 pid=$2 deadline=$((SECONDS + 60))
  until [[ $(http_status "$((http_base + n))" /healthz) == 200 ]]; do
    if ! kill -0 "$pid" 2>/dev/null; then
      say "n$n exited during startup. Last lines of $dir/n$n.log:" >&2
      tail -n 5 "$dir/n$n.log" >&2
      exit 1
    fi
    ((SECONDS < deadline)) || fail "n$n did not respond within 60 s; see ./cluster.sh logs $n"
    sleep 0.1
  done
}

# Sends SIGNAL to node N and waits until it is gone.
signal_node() {
  local signal=$1 n=$2 pid deadline
  if pid=$(pid_of "$n"); then end_process "$signal" "$pid" "$n"; fi
  # A process closes its files a moment after it has lost its command line.
  deadline=$((SECONDS + 5))
  while is_in_use "$n"; do
    ((SECONDS < deadline)) ||
      fail "n$n is still running, but this script did not start it or cannot see its process. Stop it where it was started"
    sleep 0.05
  done
  rm -f "$dir/n$n.pid"
  say "n$n is down"
}

end_process() {
  local signal=$1 pid=$2 n=$3 command deadline=$((SECONDS + 10))
  command=$(command_of "$pid")
  kill "-$signal" "$pid" 2>/dev/null || [[ -z $(command_of "$pid") ]] ||
    fail "n$n is still running, because this user may not signal its process $pid"
  while [[ -n $command && $(command_of "$pid") == "$command" ]]; do
    if ((SECONDS >= deadline)); then
      say "n$n did not stop within 10 s; killing it"
      kill -KILL "$pid" 2>/dev/null || true
      deadline=$((SECONDS + 10))
    fi
    sleep 0.05
  done
}

stop_node() { signal_node TERM "$1"; }
kill_node() { signal_node KILL "$1"; }

# ---- all nodes

# Runs a function with `with_node` for the given nodes at the same time; fails if one of them fails.
for_each() {
  local action=$1 n job status=0 jobs=
  shift
  for n; do
    with_node "$n" "$action" &
    jobs+=" $!"
  done
  for job in $jobs; do wait "$job" || status=1; done
  return $status
}

any_running() {
  local n
  for n in $nodes; do is_up "$n" && return 0; done
  return 1
}

need_running() { any_running || fail "no node of the cluster in $dir is running. Run ./cluster.sh up to start them"; }

# Never builds while nodes run, so that they keep the build they were started with.
build() {
  [[ -f $main ]] && any_running && return
  command -v node >/dev/null || fail 'Node.js 20.20 or later is required'
  node -e 'const [major, minor] = process.versions.node.split("."); process.exit(major * 100 + +minor < 2020 ? 1 : 0)' ||
    fail "Node.js 20.20 or later is required, but found $(node --version)"
  node "$root/scripts/setup.mjs"
}

up() {
  local wanted=${1:-$((size > 0 ? size : 3))} n
  [[ $wanted == [135] || ($wanted == "$size" && $size != 0) ]] || fail 'a new local cluster must have 1, 3 or 5 nodes'
  ((size == 0 || size == wanted)) || fail "a cluster of $size nodes already exists in $dir. Run ./cluster.sh wipe to delete it"
  [[ -z $wants_secure || $size == 0 || $scheme == https ]] ||
    fail "the cluster in $dir was created without --secure. Run ./cluster.sh wipe to delete it"
  build
  size=$wanted
  read_nodes
  [[ -z $wants_redis ]] || choose_redis_ports
  check_new_ports
  mkdir -p "$dir" && [[ -w $dir ]] || fail "cannot write to $dir. Set HOLDFAST_FOLDER to a writable directory"
  dir=$(canonical_path "$dir")
  [[ -z $wants_secure || $scheme == https ]] || make_secure
  [[ -z $wants_redis ]] || say "$redis_base $sentinel_base" >"$dir/redis"
  say "$size $http_base $peer_base" >"$dir/cluster"
  for_each start_node $nodes
  for n in $nodes; do wait_ready "$n"; done
  local serve="$size nodes are ready; any node accepts any request"
  ((size > 1)) || serve='1 node is ready'
  say "$serve (API docs: $(url "${nodes:0:1}")/docs):"
  for n in $nodes; do say "  n$n  $(addresses "$n")"; done
  say "Web console: $(url "${nodes:0:1}")/"
  [[ -z $redis_base ]] || suggest_redis_cli
  if [[ $scheme == https ]]; then
    say "Files in $dir: demo.key (access to locks under demo/), admin.key (full access), audit.log"
    say 'Acquire a lock:'
    suggest_cli "source $(printf %q "$dir/env") && holdfast run demo/hello -- echo hello"
    return
  fi
  say 'Acquire a lock:'
  say "  curl -H 'content-type: application/json' -d '{\"ttlMs\": 30000}' $(url "${nodes:0:1}")/v1/locks/hello/acquire"
  # With other ports than the usual ones, the command line must be told where the cluster is.
  ((http_base == 7100)) || suggest_cli "HOLDFAST_ENDPOINTS=$(url "${nodes:0:1}") holdfast run hello -- echo hello"
}

# Unlike the other ports, the Redis and Sentinel ports can change whenever all nodes are down.
choose_redis_ports() {
  local before="$redis_base $sentinel_base"
  redis_base=${HOLDFAST_REDIS_BASE:-${redis_base:-7300}}
  sentinel_base=${HOLDFAST_SENTINEL_BASE:-${sentinel_base:-7400}}
  [[ "$redis_base $sentinel_base" == "$before" ]] || ! any_running ||
    fail 'the nodes are running without these Redis ports. Run ./cluster.sh down first, which keeps their data'
}

# Checks the ports that `up` is about to save. An existing cluster otherwise starts every node whose ports are free.
check_new_ports() {
  if [[ -f $dir/cluster ]]; then
    [[ -n $wants_redis && "$redis_base $sentinel_base" != "$(cat "$dir/redis" 2>/dev/null)" ]] || return 0
  fi
  check_bases
  check_ports $nodes
}

suggest_redis_cli() {
  local cli="redis-cli -p $((redis_base + ${nodes:0:1}))" key=hello-redis
  if [[ $scheme == https ]]; then
    cli="REDISCLI_AUTH=\$(cat $(printf %q "$dir/demo.key")) $cli --tls --cacert $(printf %q "$dir/tls/ca.pem")"
    key=demo/$key
  fi
  say 'Acquire a lock as a Redis client:'
  say "  $cli SET $key my-value NX PX 30000"
}

# Prints a command line that uses the CLI, and how to install the CLI if it is not on the PATH.
suggest_cli() {
  say "  $1"
  type -P holdfast >/dev/null || say "To install the holdfast command, run npm link in $root"
}

# Waits up to $2 seconds until node N is ready. If the node exits, prints the end of its log and fails immediately.
becomes_ready() {
  local n=$1 deadline=$((SECONDS + $2))
  until [[ $(http_status "$((http_base + n))" /readyz) == 200 ]]; do
    is_running "$n" || { tail -n 5 "$dir/n$n.log" >&2; fail "n$n exited"; }
    ((SECONDS < deadline)) || return 1
    sleep 0.1
  done
}

wait_ready() {
  becomes_ready "$1" 60 || fail "n$1 is not ready after 60 s; see ./cluster.sh status and ./cluster.sh logs $1"
}

down() {
  for_each stop_node $(known_nodes)
}

# Restarts one node after the other. The leader is last, so that the leadership moves only once.
restart() {
  local n leader followers=
  any_running || { up; return; }
  # Rebuilding is safe here: running nodes have already loaded their code.
  node "$root/scripts/setup.mjs" || fail 'the build failed, so no node was restarted'
  leader=$(leader_number)
  for n in $nodes; do
    if is_running "$n"; then
      [[ $n == "$leader" ]] || followers+=" $n"
    else
      say "n$n was down; starting it first"
      (with_node "$n" start_node) || say "n$n failed to start"
    fi
  done
  for n in $followers $leader; do
    wait_until_stoppable "$n"
    (with_node "$n" stop_node) >/dev/null
    (with_node "$n" start_node) || fail "n$n failed to restart, so no other node was restarted; see ./cluster.sh logs $n"
    wait_ready "$n"
    say "n$n is ready again"
  done
}

# Waits until the cluster keeps its quorum without node N. Otherwise clients could not renew their locks while N restarts.
wait_until_stoppable() {
  local other output running=0 wait=0s
  for other in $nodes; do [[ $other == "$1" ]] || ! is_running "$other" || running=$((running + 1)); done
  # Waiting helps only if enough nodes are running.
  ((running * 2 <= size)) || wait=60s
  output=$(holdfast can-stop "n$1" --wait $wait 2>&1) || fail "n$1 was not restarted: ${output##*holdfast: }
To restart anyway, run ./cluster.sh down, then ./cluster.sh up"
}

# Prints the leader's node number, or nothing if there is no leader.
leader_number() {
  [[ ! $(holdfast status --json 2>/dev/null) =~ ^\{[[:space:]]*\"leader\":\ ?\"n([1-9])\" ]] || say "${BASH_REMATCH[1]}"
}

# Runs the remaining arguments unless a restart or membership change is in progress. Two at once could lose quorum.
exclusively() {
  command -v flock >/dev/null || { "$@"; return; }
  (
    flock -n 9 || fail 'another restart or membership change is in progress'
    read_nodes
    "$@"
  ) 9>"$dir/restart.lock"
}

# Prints the status table, and succeeds even if the cluster has no quorum.
status() {
  if ((size == 0)); then
    say "no cluster in $dir. Run ./cluster.sh up to start one"
  elif any_running; then
    holdfast status || true
  else
    # The CLI's advice to check the endpoints does not apply here.
    holdfast status 2>/dev/null || true
    (need_running) || true
  fi
}

# Formats log lines for a terminal. Piped output is left unchanged.
readable() {
  if [[ -t 1 ]]; then node "$root/scripts/cluster-logs.mjs"; else cat; fi
}

logs() {
  local n
  if [[ -n ${1:-} ]]; then
    [[ -f $dir/n$1.log ]] || { say "n$1 has no log yet"; return; }
    tail -n 100 "$dir/n$1.log" | readable
    return
  fi
  for n in $nodes; do
    say "==> n$n"
    [[ ! -f $dir/n$n.log ]] || tail -n 20 "$dir/n$n.log" | readable
  done
}

# Deletes only what this script and its nodes have created.
wipe() {
  local n known
  known=$(known_nodes)
  for_each stop_node $known || fail 'a node could not be stopped, so nothing was deleted'
  for n in $known; do rm -rf "$dir/n$n" "$dir/n$n".{log,pid,lock}; done
  rm -f "$dir"/{cluster,members,redis,restart.lock}
  [[ $scheme == http ]] || rm -rf "$dir"/{env,tls,access.json,admin.key,demo.key,audit.log}
  rmdir "$dir" 2>/dev/null || true
  say "deleted all cluster data in $dir"
}

# Whether the cluster lists node N as a member. Assumes that it does if no node responds.
is_listed() {
  local list
  list=$(holdfast members ls 2>/dev/null) || return 0
  [[ $list == *$'\n'"n$1 "* ]]
}

add() {
  local n=$1 status=0 before=
  if is_member "$n"; then
    is_listed "$n" || fail "n$n was removed from the cluster. Run ./cluster.sh remove $n to delete its data, then add it again"
    say "n$n is already a member"
    return
  fi
  # This is the CLI's exit code for a cluster that cannot be reached.
  (need_running) || exit 115
  holdfast members ls >/dev/null
  is_running "$n" || check_ports "$n"
  with_node "$n" start_node
  # Record the member locally first, so that an interruption cannot leave a member that this script does not know.
  [[ ! -f $dir/members ]] || before=$nodes
  printf '%s\n' "$nodes" "$n" | sort >"$dir/members"
  holdfast members add "n$n" "127.0.0.1:$((peer_base + n))" || status=$?
  if ((status != 0)) && ! is_listed "$n"; then
    if [[ -n $before ]]; then say "$before" >"$dir/members"; else rm "$dir/members"; fi
    discard "$n"
    fail "n$n was not added"
  fi
  members_changed
  wait_ready "$n"
  say "n$n is listening on $(addresses "$n")"
}

remove() {
  local n=$1
  is_member "$n" || { say "n$n is not a member"; return; }
  need_running
  ! is_listed "$n" || holdfast members remove "n$n" || fail "n$n was not removed"
  grep -vx "$n" <<<"$nodes" >"$dir/members"
  members_changed
  discard "$n"
  say "deleted the data of n$n"
}

members_changed() {
  read_nodes
  [[ $scheme == http ]] || write_env
}

discard() {
  with_node "$1" stop_node >/dev/null
  rm -rf "$dir/n$1" "$dir/n$1".{log,pid,lock}
}

# Replaces node N's disk. Started with an empty directory, the node is rejected and prints its new disk ID. This
# registers that ID with the cluster and restarts the node.
replace() {
  local n=$1 line deadline=$((SECONDS + 60))
  is_running "$n" || need_http_port "$n"
  (with_node "$n" start_node) >/dev/null 2>&1 || true
  while is_running "$n"; do
    [[ $(http_status "$((http_base + n))" /readyz) != 200 ]] || { say "n$n is a healthy member; there is nothing to replace"; return; }
    # A node started with --join waits instead of being rejected, so remove it and add it again.
    if [[ -f $dir/members && ! -f $dir/n$n/founding ]]; then
      remove "$n"
      add "$n"
      return
    fi
    ((SECONDS < deadline)) || fail "n$n was neither rejected nor ready within 60 s; see ./cluster.sh logs $n"
    sleep 0.1
  done
  line=$(tail -n 1 "$dir/n$n.log" 2>/dev/null || true)
  [[ $line =~ ^holdfast:\ stranger:.*\"incarnation\":\"([0-9a-f]{32})\" ]] || {
    say "$line" >&2
    fail "n$n exited for a reason other than an empty data directory, so its disk was not replaced"
  }
  holdfast replace-disk "n$n" "${BASH_REMATCH[1]}" >/dev/null || fail "the disk of n$n was not replaced; it is safe to retry"
  with_node "$n" start_node
  wait_ready "$n"
  say "n$n is listening on $(addresses "$n")"
}

backup() {
  local file=${1:-}
  [[ -n $file ]] || fail 'missing file name. Usage: ./cluster.sh backup FILE'
  [[ ! -e $file ]] || fail "$file already exists"
  need_cluster
  need_running
  holdfast backup -- "$file" || exit 1
}

# Starts a new cluster from a backup. Requires empty data directories, or the nodes would reject or ignore the backup.
restore() {
  local file=${1:-} n
  [[ -n $file ]] || fail 'missing file name. Usage: ./cluster.sh restore FILE [3|5]'
  [[ -f $file ]] || fail "backup file $file does not exist"
  for n in {1..9}; do
    [[ -z $(ls -A "$dir/n$n" 2>/dev/null) ]] || fail "$dir/n$n already contains data. Run ./cluster.sh wipe to delete it"
  done
  HOLDFAST_RESTORE=$(canonical_path "$file")
  export HOLDFAST_RESTORE
  up "${2:-}"
  explain_quarantine
}

# Says how long a restored cluster withholds its locks, and how to end that.
explain_quarantine() {
  local quarantine settings=
  # The identities in the backup may deny this script the call.
  quarantine=$(holdfast quarantine 2>/dev/null) || quarantine='by default, the quarantine lasts at least 30s'
  [[ $quarantine != *'not in quarantine'* ]] || return 0
  say "Locks are withheld until the leases of the old cluster have expired: $quarantine"
  say 'If their holders have stopped, end the quarantine now:'
  if [[ $scheme == https ]]; then settings="source $(printf %q "$dir/env") && HOLDFAST_KEY_FILE=$(printf %q "$dir/admin.key") "
  elif ((http_base != 7100)); then settings="HOLDFAST_ENDPOINTS=$(url "${nodes:0:1}") "; fi
  suggest_cli "${settings}holdfast quarantine --shorten-to 0"
}

need_cluster() { ((size > 0)) || fail "no cluster in $dir. Run ./cluster.sh up to start one"; }

# Prints the number of an existing node.
node_number() {
  need_cluster
  [[ ${1:-} =~ ^n?([1-9])$ ]] && is_member "${BASH_REMATCH[1]}" || fail "specify a node number: ${nodes//$'\n'/, }"
  say "${BASH_REMATCH[1]}"
}

wants_secure= wants_redis=
for word; do
  shift
  case $word in
    --secure) wants_secure=yes ;;
    --redis) wants_redis=yes ;;
    *) set -- "$@" "$word" ;;
  esac
done
verb=${1:-}
[[ -z $wants_secure$wants_redis || $verb == up || $verb == restore ]] ||
  fail '--secure and --redis can be used only with up or restore'
case $verb in
  help | --help | -h) ;;
  # Other ports usually mean that another cluster was meant. But a user also sets them after a port conflict.
  down | wipe) ! is_bootstrapped || need_saved_ports ;;
  *) need_saved_ports ;;
esac
case $verb in
  up) up "${2:-}" ;;
  down) down ;;
  status) status ;;
  start)
    n=$(node_number "${2:-}")
    build
    with_node "$n" start_node
    # A healthy node may still exit if its peers reject it or its disk is damaged, so also wait for readiness.
    becomes_ready "$n" 3 || say "n$n is not ready yet: the cluster may have no quorum, or the node may be catching up"
    say "n$n is listening on $(addresses "$n")"
    ;;
  stop | kill)
    n=$(node_number "${2:-}")
    with_node "$n" "${verb}_node"
    ;;
  restart)
    need_cluster
    exclusively restart
    ;;
  replace)
    n=$(node_number "${2:-}")
    build
    replace "$n"
    ;;
  add | remove)
    need_cluster
    [[ ${2:-} =~ ^n?([1-9])$ ]] || fail 'specify a node number from 1 to 9'
    exclusively "$verb" "${BASH_REMATCH[1]}"
    ;;
  logs) logs "${2:+$(node_number "$2")}" ;;
  wipe) wipe ;;
  backup) backup "${2:-}" ;;
  restore) restore "${2:-}" "${3:-}" ;;
  help | --help | -h) usage ;;
  *)
    [[ -z $verb ]] || say "cluster.sh: unknown command $verb" >&2
    usage >&2
    exit 2
    ;;
esac
