# Sourced by the scripts that start, stop or ask nodes: which nodes there are, and which of them run.
#
# A run folder (.run by default) holds for each node <node>/pid, <node>/log and <node>/data/. Its file
# .distrikv-run marks it as ours, names the topology file that it was made with, and is locked while a
# script starts or stops nodes. Its nodes are those of that file, until .distrikv-nodes lists them: once
# scripts have added or removed some.
# shellcheck shell=bash

: "${root:?the script that sources this sets it to the top of the tree}"
# The portable tarball has the programs in bin/. Where conda-forge's packages are used, curl may be only among them.
if [[ -x $root/bin/distrikvd ]]; then DISTRIKV_BIN=${DISTRIKV_BIN:-$root/bin}; fi
PATH+=:$root/build/environment/bin
run_marker=.distrikv-run
node_list=.distrikv-nodes
# What stands before a command that asks nodes something; empty where they are reached from here.
asking=()
# shellcheck source=scripts/secure.sh
source "$root/scripts/secure.sh"

# lock_run_folder DIR: waits for other scripts that start or stop nodes in it.
lock_run_folder() {
  [[ -w $1 && (! -e $1/$run_marker || -w $1/$run_marker) ]] ||
    fail "the run folder $1 is not writable." "Run as its owner, or choose another folder with --run-dir."
  exec {run_lock}>>"$1/$run_marker"
  flock --wait 120 "$run_lock" || fail "another script has held the lock on $1 for two minutes." \
    "Wait for it or stop it, then try again."
}

unlock_run_folder() { exec {run_lock}>&-; }

# The topology file that a run folder was made with; nothing when there is none. One of ours moves with this tree.
topology_of_run() {
  local file
  [[ -f $1/$run_marker ]] || return 0
  file=$(head -n 1 -- "$1/$run_marker")
  if [[ ! -e $file && $file == */topology/"${file##*/}" && -f $root/topology/${file##*/} ]]; then file=$root/topology/${file##*/}; fi
  printf '%s\n' "$file"
}

# find_cluster: sets topology to that of the cluster which was started in run_dir; ends the script when there is none.
find_cluster() {
  if [[ -d $run_dir ]]; then run_dir=$(cd -- "$run_dir" && pwd -P); fi
  topology=$(topology_of_run "$run_dir")
  [[ -n $topology ]] || fail "no cluster was started in $(display_path "$run_dir")." "Run $(script run-multi)$(run_dir_option "$run_dir") first."
}

# run_dir_option DIR: the option that makes the scripts use this run folder; nothing for the default one.
run_dir_option() { if [[ $1 != "$root/.run" ]]; then printf " --run-dir %s" "$(display_path "$1")"; fi; }

# is_alive PID: it exists and is not a zombie.
is_alive() {
  local key state=X
  [[ $1 =~ ^[1-9][0-9]*$ && -r /proc/$1/status ]] || return 1
  while read -r key state _; do [[ $key != State: ]] || break; done 2>/dev/null <"/proc/$1/status" || return 1
  [[ -n $state && $state != [ZX] ]]
}

# is_node PID NAME DATA: the process is a distrikvd that runs this node on this data folder. A pid that
# has gone to another program since is not.
is_node() {
  local exe arguments=() i name='' data=''
  is_alive "$1" || return 1
  mapfile -d '' -t arguments <"/proc/$1/cmdline" 2>/dev/null || return 1
  # Another user's process does not show its program; its command line then has to do.
  exe=$(readlink "/proc/$1/exe" 2>/dev/null) || exe=${arguments[0]:-}
  exe=${exe% (deleted)}  # the program was built anew while it runs
  [[ ${exe##*/} == distrikvd ]] || return 1
  for ((i = 1; i + 1 < ${#arguments[@]}; ++i)); do
    case ${arguments[i]} in
      --node) name=${arguments[i + 1]} ;;
      --data) data=${arguments[i + 1]} ;;
    esac
  done
  [[ $name == "$2" && $data == "$3" ]]
}

# running_pid RUN_DIR NODE: prints the pid of the node when it runs, else returns 1.
running_pid() {
  local pid
  [[ -f $1/$2/pid ]] || return 1
  read -r pid 2>/dev/null <"$1/$2/pid" || return 1
  is_node "$pid" "$2" "$1/$2/data" && printf '%s\n' "$pid"
}

# The names of the nodes that a run folder has folders for.
nodes_of_run() {
  local folder
  for folder in "$1"/*/; do
    [[ -d ${folder}data || -f ${folder}pid ]] && basename -- "$folder"
  done
  return 0
}

# node_curl ARGUMENT...: curl, with the run folder's credentials and without the user's settings.
node_curl() { "${asking[@]}" curl -q --noproxy '*' --silent "${curl_options[@]}" "$@"; }

# is_ready HTTP: the node answers 200 on /readyz.
is_ready() { node_curl --fail --output /dev/null --max-time 2 "$scheme://$1/readyz"; }

# stop_nodes RUN_DIR SECONDS [NODE]: asks all running nodes, or this one, to end, waits, and kills those that
# do not. Says nothing when none runs. Sets stopped to their number.
stop_nodes() {
  local run_dir=$1 seconds=$2 node pid deadline
  local -A pids=()
  local running=()
  for node in ${3:-$(nodes_of_run "$run_dir")}; do
    pid=$(running_pid "$run_dir" "$node") || continue
    pids[$node]=$pid
    running+=("$node")
  done
  stopped=${#running[@]}
  if ((stopped == 0)); then
    remove_stale_pids "$run_dir"
    return
  fi
  step "Stopping $(count "$stopped" node): ${running[*]}"
  kill -TERM "${pids[@]}" 2>/dev/null || true
  deadline=$((SECONDS + seconds))
  while ((${#pids[@]} && SECONDS < deadline)); do
    sleep 0.1
    for node in "${!pids[@]}"; do
      is_node "${pids[$node]}" "$node" "$run_dir/$node/data" || unset "pids[$node]"
    done
  done
  for node in "${!pids[@]}"; do
    warn "$node (pid ${pids[$node]}) did not exit within $seconds s of SIGTERM; killing it. No acknowledged write is lost. Please report this with $run_dir/$node/log."
    kill -KILL "${pids[$node]}" 2>/dev/null || true
    while is_node "${pids[$node]}" "$node" "$run_dir/$node/data"; do sleep 0.1; done
  done
  remove_stale_pids "$run_dir"
}

# refuse_data_in_use RUN_DIR [NODE]: ends the script when a node still works on a data folder, or on this
# node's, known to us or not (its pid file lost, the tree moved): a node holds its data/lock as long as it lives.
refuse_data_in_use() {
  local lock locks=("$1"/*/data/lock)
  if [[ -n ${2:-} ]]; then locks=("$1/$2/data/lock"); fi
  for lock in "${locks[@]}"; do
    [[ -f $lock ]] || continue
    flock --nonblock "$lock" true ||
      fail "process $(<"$lock") is using $(display_path "${lock%/lock}"), but is not a known node of this run folder." \
        "Stop it and try again."
  done
}

remove_stale_pids() {
  local node
  for node in $(nodes_of_run "$1"); do
    running_pid "$1" "$node" >/dev/null || rm -f -- "$1/$node/pid"
  done
}

# programs_folder PROGRAM...: prints where they are.
programs_folder() {
  local folder=${DISTRIKV_BIN:-$root/build/release/bin} program advice
  advice="Run $(script build)$(printf ' --target %s' "$@") first."
  if [[ -n ${DISTRIKV_BIN:-} ]]; then advice="Correct or unset DISTRIKV_BIN."; fi
  for program in "$@"; do
    [[ -x $folder/$program ]] || fail "$program is not in $folder." "$advice"
  done
  (cd -- "$folder" && pwd)
}

declare -a names=()
# Of each: where it is, "primary of delhi" as it was made for, and "joined" if it was added: the topology file does not
# know it.
declare -A http=() rpc=() role=() joined=()

# take_nodes LINES: fills these from what `distrikv topology show --plain` prints.
take_nodes() {
  local node http_endpoint rpc_endpoint roles later
  names=() http=() rpc=() role=() joined=()
  while read -r node http_endpoint rpc_endpoint roles later; do
    names+=("$node")
    http["$node"]=$http_endpoint
    rpc["$node"]=$rpc_endpoint
    role["$node"]=${roles//:/ of }
    joined["$node"]=$later
  done <<<"$1"
}

# read_topology BIN FILE: the nodes of a topology file.
read_topology() {
  local lines
  lines=$("$1/distrikv" topology show --plain --topology "$2") || fail "cannot load the topology file; see the error above."
  take_nodes "$lines"
}

# read_nodes BIN RUN_DIR: the nodes of a run folder.
read_nodes() {
  if [[ -f $2/$node_list ]]; then take_nodes "$(<"$2/$node_list")"; else read_topology "$1" "$(topology_of_run "$2")"; fi
}

# save_nodes RUN_DIR: lists them, all or none, in the form of `distrikv topology show --plain`.
save_nodes() {
  local node
  for node in "${names[@]}"; do
    printf '%s %s %s %s%s\n' "$node" "${http[$node]}" "${rpc[$node]}" "${role[$node]// of /:}" "${joined[$node]:+ joined}"
  done >"$1/$node_list.new"
  mv -f -- "$1/$node_list.new" "$1/$node_list"
}

# forget_node RUN_DIR NODE: ends a node that the cluster has removed, and deletes its folder.
forget_node() {
  local node others=()
  stop_nodes "$1" 10 "$2"
  refuse_data_in_use "$1" "$2"
  rm -rf -- "${1:?}/${2:?}" ${credentials:+"$credentials/nodes/$2"}
  for node in "${names[@]}"; do [[ $node == "$2" ]] || others+=("$node"); done
  names=("${others[@]}")
  unset "http[$2]"
  save_nodes "$1"
}
