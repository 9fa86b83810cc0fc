# Sourced by nodes.sh: the credentials of a secure run folder.
#
# The second line of the folder's marker says that it is secure, so its data is never served openly, even if the
# credentials are lost. The functions use run_dir and bin.
# shellcheck shell=bash disable=SC2034,SC2154

# How to reach the nodes. `credentials` is the folder of a secure cluster, and empty for an open one.
credentials='' scheme=http curl_options=()

is_secure_run() { [[ $(sed -n 2p -- "$run_dir/$run_marker") == secure ]]; }

# refuse_reserved_name NODE: its folder would be that of the credentials.
refuse_reserved_name() {
  if [[ $1 == credentials ]] && is_secure_run; then
    fail "a secure run folder cannot have a node named credentials." "Choose another name."
  fi
}

# make_credentials TOPOLOGY: for a secure run folder in which no node has run yet.
make_credentials() {
  local node staged=$run_dir/.credentials.new
  if ! is_secure_run || [[ -e $run_dir/credentials || -n $(nodes_of_run "$run_dir") ]]; then return; fi
  for node in "${names[@]}"; do refuse_reserved_name "$node"; done
  step "Creating credentials in $(display_path "$run_dir/credentials")"
  rm -rf -- "$staged"
  "$bin/distrikv" credentials new "$staged" --topology "$1" >/dev/null || fail "cannot create the credentials; see the error above."
  mv -T -- "$staged" "$run_dir/credentials"
}

# Writes admin.curl, a configuration file that keeps the token off curl's command line.
write_curl_config() {
  local token='' ca=$credentials/ca.pem staged=$credentials/admin.curl.$$
  if [[ -f $credentials/admin.json ]]; then
    token=$(sed -n 's/.*"token": *"\([^"]*\)".*/\1/p' -- "$credentials/admin.json")
  fi
  ca=${ca//\\/\\\\}
  (umask 077 && printf 'cacert = "%s"\nheader = "Authorization: Bearer %s"\n' "${ca//\"/\\\"}" "$token" >"$staged")
  mv -f -- "$staged" "$credentials/admin.curl"
}

# Makes distrikv, distrikv-load and curl_options use the run folder's credentials, and no others.
use_credentials() {
  unset DISTRIKV_CREDENTIALS
  is_secure_run || return 0
  credentials=$run_dir/credentials scheme=https
  [[ -d $credentials/nodes && -r $credentials/nodes ]] ||
    fail "this cluster is secure, but $(display_path "$credentials") is missing or unreadable." \
      "Restore it, or delete the cluster and its data with $(script remove-all)$(run_dir_option "$run_dir")."
  export DISTRIKV_CREDENTIALS=$credentials/admin.json
  curl_options=(--config "$credentials/admin.curl")
  write_curl_config
}

# issue_credentials NODE ADDRESS: for a node that is added to a secure cluster.
issue_credentials() {
  [[ -n $credentials ]] || return 0
  refuse_reserved_name "$1"
  "$bin/distrikv" credentials issue "$credentials" --node "$1" --host "$2" >/dev/null ||
    fail "cannot create the credentials of $1; see the error above."
}

# The curl command as the user would type it.
curl_command() {
  printf '%scurl' "${asking[*]:+${asking[*]} }"
  local proxy=${http_proxy:-}
  if [[ -n $credentials ]]; then proxy=${https_proxy:-}${HTTPS_PROXY:-}; fi
  if [[ -n $proxy${all_proxy:-}${ALL_PROXY:-} ]]; then printf " --noproxy '*'"; fi
  if [[ -n $credentials ]]; then printf ' --config %s' "$(display_path "$credentials/admin.curl")"; fi
}

# What to do when no node answers.
advice_for_silence() {
  printf 'Try again in a moment.'
  [[ -n $credentials ]] || return 0
  printf " If admin.json is lost or its token was replaced, run: %s --credentials %s --node %s user rotate admin --out %s" \
    "$(display_path "$bin/distrikv")" "$(display_path "$credentials/nodes/${names[0]}")" "${rpc[${names[0]}]}" \
    "$(display_path "$credentials/admin.json")"
}
