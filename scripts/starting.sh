# Sourced by run-multi, add-shard and remove-shard after nodes.sh: starts the nodes of a run folder, waits until they
# are ready, and shows them.
#
# The script that sources this sets bin, run_dir, topology, timeout (seconds), node_options (given to every node that
# is started) and namespaces (see run-multi; empty: none).
# shellcheck shell=bash disable=SC2034,SC2154

declare -A started=()

# start_missing: starts the nodes that do not run, and sets starting to them.
start_missing() {
  local node
  starting=()
  for node in "${names[@]}"; do
    running_pid "$run_dir" "$node" >/dev/null || starting+=("$node")
  done
  if ((${#starting[@]})); then
    step "Starting ${#starting[@]} of ${#names[@]} nodes: ${starting[*]}"
    for node in "${starting[@]}"; do start_node "$node"; done
  fi
}

# allow_new_cluster: lets the nodes form a cluster, unless one of them has run. A node reports an unusable folder itself.
allow_new_cluster() {
  local node used
  for used in "$run_dir"/*/data/node.json; do [[ ! -f $used ]] || return 0; done
  for node in "${names[@]}"; do "$bin/distrikvd" --data "$run_dir/$node/data" --init &>/dev/null || true; done
}

# next_after_start LINE...: next_lines, after the load test. The portable tarball lacks that.
next_after_start() {
  if [[ -e $here/load-test ]]; then
    set -- "$(script load-test)$(run_dir_option "$run_dir") | write and read back 1,000 random pairs" "$@"
  fi
  next_lines "$@"
}

# knows_cluster NODE: from the topology file, or from its data folder.
knows_cluster() { [[ -z ${joined[$1]} || -f $run_dir/$1/data/topology ]]; }

# what_it_joins NODE: sets joining to the options that tell a node of its cluster. One that does not know it asks those
# that do, and they take it in.
what_it_joins() {
  local node seeds=''
  joining=(--topology "$topology")
  if knows_cluster "$1"; then return; fi
  for node in "${names[@]}"; do
    if knows_cluster "$node"; then seeds+=,${rpc[$node]}; fi
  done
  joining=(--join "${seeds#,}" --host "${http[$1]%:*}")
}

# machine_mib: prints the machine's memory, or the lowest limit of our cgroup and its ancestors under /sys/fs/cgroup.
machine_mib() {
  local mib controllers path file limit
  mib=$(awk '$1 == "MemTotal:" { print int($2 / 1024) }' /proc/meminfo)
  while IFS=: read -r _ controllers path; do
    [[ -z $controllers || $controllers == memory ]] || continue  # v2, or v1
    path=/sys/fs/cgroup/$controllers$path
    while [[ $path == /sys/fs/cgroup* ]]; do
      for file in "$path"/memory.{max,high,limit_in_bytes}; do
        limit=''
        read -r limit 2>/dev/null <"$file" || true
        if [[ $limit =~ ^[0-9]{1,18}$ ]] && ((limit >> 20 < mib)); then mib=$((limit >> 20)); fi
      done
      path=${path%/*}
    done
  done < <(cat /proc/self/cgroup 2>/dev/null)
  printf '%s\n' "$mib"
}

# share_memory: exports a node's part of the default budget, which is half of the machine. Does nothing if the user may
# have set a budget or a size: a node refuses to start if a size does not fit an explicit budget.
share_memory() {
  local least_mib=256 half share  # below that, the fixed buffers leave little for the shards
  [[ ! ${node_options[*]} =~ --(memory|config|memtable|in-flight|owed-replies) ]] || return 0
  [[ ! ${!DISTRIKVD_*} =~ _(MEMORY|CONFIG|MEMTABLE|IN_FLIGHT|OWED_REPLIES) ]] || return 0
  half=$(($(machine_mib) / 2))
  share=$((half / ${#names[@]}))
  ((share >= least_mib)) || share=$least_mib
  if ((share < half)); then export DISTRIKVD_MEMORY=${share}MiB; fi
}

# start_node NAME: in a session of its own, with no terminal and no descriptor of ours. It writes its pid down before
# it is a node: so whoever ends this script leaves no node that nobody knows of.
start_node() {
  local node=$1 folder=$run_dir/$1 within=() security=() joining
  if [[ -n $namespaces ]]; then within=(ip netns exec "$namespaces-$node"); fi
  if [[ -n $credentials ]]; then security=(--credentials "$credentials/nodes/$node"); fi
  mkdir -p -- "$folder/data" || fail "cannot create the folder $folder/data." "Check its permissions, or choose another folder with --run-dir."
  what_it_joins "$node"
  share_memory
  (
    printf '%s\n' "$BASHPID" >"$folder/pid"
    for fd in /proc/self/fd/*; do
      fd=${fd##*/}
      if ((fd > 2)); then eval "exec $fd>&-"; fi
    done
    cd /
    unset DISTRIKV_CREDENTIALS
    if [[ -n $namespaces ]]; then export DISTRIKVD_INSECURE=true; fi  # their network has no way out
    exec "${within[@]}" setsid "$bin/distrikvd" "${joining[@]}" --node "$node" --data "$folder/data" "${security[@]}" "${node_options[@]}"
  ) </dev/null >>"$folder/log" 2>&1 &
  started[$node]=$!
}

# has_opened NODE: the process that was started here listens on the node's HTTP port. Until then, another program may
# be answering there.
has_opened() {
  local pid=${started[$1]:-} port
  [[ -n $pid ]] || return 0
  printf -v port ':%04X$' "${http[$1]##*:}"
  # In the kernel's tables, the columns 2, 4 and 10 are the local address, the state (0A: listening) and the inode.
  { readlink "/proc/$pid"/fd/* || true; cat "/proc/$pid"/net/tcp{,6} || true; } 2>/dev/null |
    awk -v port="$port" 'NF == 1 { own[$1] } $2 ~ port && $4 == "0A" && ("socket:[" $10 "]") in own { found = 1 }
      END { exit !found }'
}

# The newest topology that a node here knows, as JSON, and that node's rpc endpoint.
newest='' knower=''

# read_newest: sets these, or returns 1. Forgets nodes that answer and are not in it: the cluster has removed them while
# they were down, and they do not hear of it.
read_newest() {
  local node url answers urls=()
  for node in "${names[@]}"; do
    if has_opened "$node"; then urls+=("$scheme://${http[$node]}/v1/topology"); fi
  done
  ((${#urls[@]})) || return 1
  answers=$(node_curl --max-time 5 --write-out '%{url_effective}\n' "${urls[@]}" |
    awk '/^\{"version":/ { json = $0; next } json { print json, $0; json = "" }') || true
  newest=$(sort -t : -k 2n <<<"$answers" | tail -n 1)
  [[ -n $newest ]] || return 1
  for node in "${names[@]}"; do
    url=" $scheme://${http[$node]}/v1/topology"
    if [[ $newest == *"$url" ]]; then knower=${rpc[$node]}; fi
    if [[ $answers == *"$url"* ]] && ! is_in_newest "$node"; then take_removal "$node"; fi
  done
}

is_in_newest() { [[ $newest == *"\"name\":\"$1\",\"http\""* ]]; }

# Of every node that the cluster has now, here or elsewhere: "primary:delhi,replica:mumbai" or "-", and where it is.
declare -A roles_now=() http_now=()

read_cluster() {
  local lines='' node endpoint roles
  if read_newest; then lines=$("${asking[@]}" "$bin/distrikv" topology show --plain --node "$knower") || true; fi
  [[ -n $lines ]] || fail "the cluster is not responding." "$(advice_for_silence)"
  roles_now=() http_now=()
  while read -r node endpoint _ roles; do
    roles_now["$node"]=$roles
    http_now["$node"]=$endpoint
  done <<<"$lines"
}

# A node that the cluster has removed, by a command of somebody's or of a script that was interrupted.
take_removal() {
  step "Node $1 was removed from the cluster; deleting its folder"
  forget_node "$run_dir" "$1"
}

# may_be_removed NODE: its process has ended as that of a removed node does. That is with 0, or by failing to join with a
# used data folder. Only the cluster can confirm it: a stop signal also gives 0.
may_be_removed() { wait "${started[$1]}" || { ! knows_cluster "$1" && [[ -f $run_dir/$1/data/node.json ]]; }; }

# report_death NODE: shows why it ended while starting, and ends the script.
report_death() {
  local node=$1 folder=$run_dir/$1
  rm -f -- "$folder/pid"
  printf '\n' >&2
  tail -n 15 -- "$folder/log" | sed 's/^/    /' >&2
  fail "$node exited during startup; its last log lines are shown above." \
    "Full log: $(display_path "$folder/log")" \
    "Fix the problem and try again. Running nodes are not affected."
}

show_progress() {
  local line="$1 of ${#names[@]} nodes ready"
  if [[ -t 1 ]]; then printf '\r    %s ' "$line"; elif [[ $line != "$last_progress" ]]; then printf '    %s\n' "$line"; fi
  last_progress=$line
}

wait_until_ready() {
  local deadline=$((SECONDS + timeout)) look=$((SECONDS + 5)) node waiting=("${names[@]}") still ended=()
  last_progress=''
  while :; do
    still=()
    for node in "${waiting[@]}"; do
      if [[ -z ${http[$node]:-} ]]; then continue; fi  # forgotten
      # It was still running when the others were started, but it was about to end.
      if [[ -z ${started[$node]:-} ]] && ! running_pid "$run_dir" "$node" >/dev/null; then start_node "$node"; fi
      if [[ -n ${started[$node]:-} ]] && ! is_alive "${started[$node]}"; then
        may_be_removed "$node" || report_death "$node"
        ended+=("$node")
      elif ! has_opened "$node" || ! is_ready "${http[$node]}"; then
        still+=("$node")
      fi
    done
    waiting=("${still[@]}")
    show_progress $((${#names[@]} - ${#waiting[@]} - ${#ended[@]}))
    ((${#waiting[@]})) || break
    if ((SECONDS >= deadline)); then
      printf '\n'
      fail "nodes not ready after $timeout s: ${waiting[*]}" \
        "Details: $(curl_command) $scheme://${http[${waiting[0]}]}/v1/status" \
        "Logs: $(display_path "$run_dir")/<node>/log"
    fi
    if ((SECONDS >= look)); then read_newest || true; look=$((SECONDS + 5)); fi
    sleep 0.2
  done
  [[ ! -t 1 ]] || printf '\n'
  for node in "${ended[@]}"; do
    if read_newest && ! is_in_newest "$node"; then take_removal "$node"; else report_death "$node"; fi
  done
}

print_table() {
  local node width=22
  local -A roles=()
  for node in "${names[@]}"; do
    roles[$node]=${roles_now[$node]:--}
    roles[$node]=${roles[$node]//:/ of }
    ((${#roles[$node]} <= width)) || width=${#roles[$node]}
  done
  printf '\n%s%-20s %-*s %-20s %-20s %s%s\n' "$bold" NODE "$width" ROLE HTTP RPC PID "$plain"
  for node in "${names[@]}"; do
    printf '%-20s %-*s %-20s %-20s %s\n' "$node" "$width" "${roles[$node]}" "${http[$node]}" "${rpc[$node]}" \
      "$(running_pid "$run_dir" "$node" || echo -)"
  done
}
