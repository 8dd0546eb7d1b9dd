#!/usr/bin/env bash
# Replaces the pods of the StatefulSet that differ from its template, one at a time, and never at the cost of quorum.
# It is required only with the update strategy OnDelete. With RollingUpdate, it waits for the controller, and replaces
# outdated pods that are not running, which the controller may never reach.
# It keeps no state, so it can be interrupted, repeated, or run twice at once.
#
# Usage: [NAMESPACE=holdfast] rollout.sh [SECONDS]
#
# Exits with 0 when all pods are up to date and ready, and with 1 if it could replace no pod for SECONDS (default: 600).
set -euo pipefail

namespace=${NAMESPACE:-holdfast}
timeout=${1:-600}
[[ $# -le 1 && $timeout =~ ^(0|[1-9][0-9]*)$ ]] || { echo 'Usage: [NAMESPACE=holdfast] rollout.sh [SECONDS]' >&2; exit 2; }

kube() { kubectl --namespace "$namespace" "$@"; }

# Prints one line for each pod: name, uid, revision, deletion time, start time of its running container, readiness.
list_pods() {
  local columns='{.metadata.name},{.metadata.uid},{.metadata.labels.controller-revision-hash},{.metadata.deletionTimestamp}'
  columns+=',{.status.containerStatuses[?(@.name=="holdfast")].state.running.startedAt}'
  columns+=',{.status.conditions[?(@.type=="Ready")].status}'
  kube get pods --selector app.kubernetes.io/name=holdfast,statefulset.kubernetes.io/pod-name \
    --output "jsonpath={range .items[*]}$columns{\"\\n\"}{end}"
}

# Takes the next step if there is one. Sets `obstacle` to the reason if it must wait, and exits when it is done.
step() {
  local set pods generation observed replicas wanted name uid revision deleted started ready
  local count=0 next='' next_uid='' next_ready=True witness='' unready=''
  set=$(kube get statefulset holdfast \
    --output 'jsonpath={.metadata.generation},{.status.observedGeneration},{.spec.replicas},{.status.updateRevision}')
  IFS=, read -r generation observed replicas wanted <<<"$set"
  [[ $generation == "$observed" ]] || { obstacle='the StatefulSet controller has not seen the update yet'; return; }
  pods=$(list_pods)
  while IFS=, read -r name uid revision deleted started ready; do
    [[ -n $name ]] || continue
    count=$((count + 1))
    if [[ -n $deleted ]]; then
      unready="$name is terminating"
    elif [[ $revision == "$wanted" ]]; then
      if [[ $ready == True ]]; then witness=$name; else unready="$name is not ready"; fi
    elif [[ -z $started ]]; then
      # A pod that is not running adds nothing to the quorum, and the update may be what repairs it.
      replace delete "$name" "{\"preconditions\": {\"uid\": \"$uid\"}}"
      return
    else
      # A pod that is not ready goes first. Otherwise the highest number does.
      [[ $next_ready != True ]] || next=$name next_uid=$uid next_ready=$ready
      [[ $ready != True || -n $witness ]] || witness=$name
    fi
  done <<<"$pods"
  if [[ -n $unready ]]; then obstacle=$unready
  elif ((count != replicas)); then obstacle="$count of $replicas pods exist"
  elif [[ -z $next ]]; then echo "all $replicas pods are up to date and ready"; exit 0
  elif [[ -z $witness ]]; then obstacle='no pod is ready'
  else evict "$next" "$next_uid" "$witness"
  fi
}

# Evicts a pod if the node in the pod `witness` says that this is safe. The nodes notice a failure long before Kubernetes
# does, and the disruption budget keeps two evictions from passing the check at the same time.
evict() {
  local name=$1 uid=$2 witness=$3 output
  if ! output=$(kube exec "$witness" --container holdfast -- holdfast can-stop "$name" 2>&1); then
    obstacle="$name cannot be stopped: $output"
  else
    replace create "$name/eviction" "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\",
      \"metadata\": {\"name\": \"$name\"}, \"deleteOptions\": {\"preconditions\": {\"uid\": \"$uid\"}}}"
  fi
}

# Sends a request that ends a pod. Its body names the pod's uid, so that it cannot end a successor with the same name.
replace() {
  local verb=$1 path=$2 body=$3 output
  if output=$(kube "$verb" --raw "/api/v1/namespaces/$namespace/pods/$path" --filename - <<<"$body" 2>&1); then
    echo "replacing ${path%/*}"
  else
    obstacle="${path%/*} cannot be replaced: $output"
  fi
}

deadline=$((SECONDS + timeout)) reported=''
while :; do
  obstacle=''
  step
  if [[ -z $obstacle ]]; then
    deadline=$((SECONDS + timeout))
  elif ((SECONDS >= deadline)); then
    echo "rollout.sh: stopped because $obstacle. Fix the cause or revert the update, then run this script again" >&2
    exit 1
  else
    [[ $obstacle == "$reported" ]] || echo "waiting: $obstacle"
    sleep 1
  fi
  reported=$obstacle
done
