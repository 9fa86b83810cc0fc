# Sourced by add-shard and remove-shard after starting.sh: what the cluster says of its shards and nodes.
# shellcheck shell=bash disable=SC2034,SC2154

# shard_name ARGUMENT...: sets shard to the one name that is given.
shard_name() {
  local LC_ALL=C
  (($# == 1)) || usage_error "expected exactly one shard name."
  [[ $1 =~ ^[a-z0-9][a-z0-9-]*$ ]] || usage_error "invalid shard name \"$1\": use a-z, 0-9 and -, starting with a letter or a digit."
  shard=$1
}

# open_cluster: takes the run folder, and starts those of its nodes that do not run.
open_cluster() {
  local node
  find_cluster
  bin=$(programs_folder distrikvd distrikv) || exit 1
  lock_run_folder "$run_dir"
  use_credentials
  read_nodes "$bin" "$run_dir"
  for node in "${names[@]}"; do
    [[ ${http[$node]} == 127.* ]] || fail "node $node is at ${http[$node]%:*}, which is not a loopback address." \
      "Change this cluster with the CLI instead: $(display_path "$bin/distrikv") --help"
  done
  start_missing
  if ((${#starting[@]})); then wait_until_ready; else wait_until_ready >/dev/null; fi
  read_cluster
}

# ask ARGUMENT...: distrikv, of the cluster as it is now.
ask() { "$bin/distrikv" "$@" --timeout 30 --node "$knower"; }

# named_in KEY: the names in a list of the topology, one a line: "keepers", or "leaving", nodes that are to be removed.
named_in() { sed -n "s/.*\"$1\":\[\([^]]*\)\].*/\1/p" <<<"$newest" | tr -d '"' | tr , '\n'; }

# members_of SHARD: the nodes that have copies of it, the primary first.
members_of() {
  local node kind
  for kind in primary replica; do
    for node in "${!roles_now[@]}"; do
      if [[ ,${roles_now[$node]}, == *",$kind:$1,"* ]]; then printf '%s\n' "$node"; fi
    done
  done
}

# drop_node NODE: once the cluster has no need of it, ends it and deletes its folder.
drop_node() {
  ask node remove "$1" --if-exists >/dev/null || fail "node $1 was not removed; see the error above." "Run the command again to resume."
  forget_node "$run_dir" "$1"
}

# The shards there are, for people.
shards_now() { printf '%s\n' "${roles_now[@]}" | tr , '\n' | sed -n 's/^primary://p' | sort | paste -sd ' '; }

trap 'warn "interrupted. Run the command again to resume."; exit 130' INT
