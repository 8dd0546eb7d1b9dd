#!/usr/bin/env bash
# Runs steps under a lock with only curl and jq, on Linux, by the five rules of docs/guides/http.md. Put your own steps
# at the end. If you can install the CLI, `holdfast run` is simpler.
#
# The script waits up to a minute for the lock. It renews before each step, because a background loop would outlive a
# killed script. A step is a command that takes less than the TTL. Near the deadline, it is killed with its children,
# except for daemons and work under sudo, ssh or docker. It can read stdin, but has no /dev/tty for password prompts.
# After SIGTERM or Ctrl-C, the script releases the lock when the running step has ended.
set -euo pipefail # A step that fails in a pipeline or an assignment also ends the script.
set +m            # With job control, setsid would return at once.
IFS=, read -ra nodes <<<"${HOLDFAST_ENDPOINTS:-http://127.0.0.1:7101,http://127.0.0.1:7102,http://127.0.0.1:7103}"
lock=report
path=v1/locks/$(jq -rn --arg lock "$lock" '$lock|@uri')
node=0
cluster=''
deadlines=$(mktemp) # A step in a pipeline cannot set a variable.

now() { # Prints the milliseconds since boot.
  local seconds
  read -r seconds _ </proc/uptime
  echo "${seconds/./}0"
}
deadline() { tail -n1 "$deadlines"; }
record_deadline() { jq "$sent + .validForMs" <<<"$body" >>"$deadlines"; }
new_id() { od -An -N16 -tx1 /dev/urandom | tr -d ' \n'; }
fail() {
  echo "$1: $status $body" >&2
  exit 1
}

call() { # RETRY_UNTIL METHOD ACTION [JSON]
  local max_time=2
  if [[ $3 == acquire ]]; then max_time=4; fi
  while true; do
    sent=$(now)
    response=$(curl -sS -i -m "$max_time" -w '\n%{http_code}' -X "$2" -H "holdfast-cluster:$cluster" \
      -H 'content-type: application/json' -d "${4-}" "${nodes[node]}/$path/$3") || response=$'no response\n000'
    status=$(tail -n1 <<<"$response")
    body=$(tail -n2 <<<"$response" | sed '$d')
    if [[ $status != 000 && $status != 421 && $status != 5?? ]]; then return 0; fi
    if (($(now) >= $1)); then return 0; fi
    node=$(((node + 1) % ${#nodes[@]}))
    sleep 0.2
  done
}

processes() { # PID: lists that process, and the live processes in its Linux session.
  for _ in 1 2; do # One listing can miss a child whose parent exits meanwhile.
    grep -lsE -e "^$1 " -e "\) [^Z] [0-9]+ [0-9]+ $1 " /proc/[0-9]*/stat
  done | cut -d/ -f3 | sort -u
}

supervise() { # KILL_AT COMMAND...
  trap : INT TERM
  setsid "${@:2}" <&0 &
  local leader=$! killed=false pids
  while pids=$(processes "$leader"); [[ -n $pids ]]; do
    if (($(now) >= $1)); then
      echo "killing the step at its deadline: $2" >&2
      kill -KILL $pids
      killed=true
    fi
    sleep 0.1
  done
  if $killed; then return 137; fi
  wait "$leader"
}

step() { # COMMAND...
  trap 'exit 1' HUP INT TERM # Lets the step finish first, also in a pipeline.
  call "$(deadline)" POST renew "{\"token\":$token}"
  [[ $status == 200 ]] || fail 'not renewed'
  (($(now) < $(deadline))) || fail 'deadline passed'
  record_deadline
  local kill_at=$(($(deadline) - 1000))
  (($(now) < kill_at)) || fail 'deadline passed'
  # In a session of its own, the supervisor keeps running if this script is stopped or killed.
  setsid bash -c "$(declare -f now processes supervise); supervise \"\$@\"" step "$kill_at" "$@" || exit
}

cancel() {
  rm "$deadlines"
  call $(($(now) + 5000)) DELETE "requests/$id"
}

release() {
  call "$(deadline)" POST release "{\"token\":$token}"
  rm "$deadlines"
  [[ $status == 200 ]] || fail 'not released'
}

id=$(new_id)
trap 'exit 1' HUP INT TERM
trap cancel EXIT
while true; do
  call $(($(now) + 30000)) POST acquire "{\"requestId\":\"$id\",\"ttlMs\":30000,\"waitMs\":60000,\"pollMs\":2000}"
  if [[ $status == 200 ]]; then break; fi
  ((SECONDS < 60)) || fail 'not acquired'
  if [[ $status == 202 ]]; then continue; fi
  [[ $status == 409 && $(jq -r .code <<<"$body") == already_released ]] || fail 'not acquired'
  id=$(new_id)
done
[[ $(jq -r .lock <<<"$body") == "$lock" ]] || fail 'not acquired'
token=$(jq .token <<<"$body")
cluster=$(grep -i '^holdfast-cluster:' <<<"$response" | cut -d: -f2 | tr -d '\r')
record_deadline
trap release EXIT

step echo "first step, with token $token"
step echo "second step, with token $token"
