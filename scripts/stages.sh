# Sourced by scripts/test: runs builds and tests, and records their results in build/test-logs.
# A step is one stage of one tier.
# shellcheck shell=bash disable=SC2154

logs=build/test-logs
results=$logs/results.txt # a line for each build and each step that has ended
skips=$logs/skipped.txt   # a line for each skipped test: its name, a tab, the reason
state=$logs/state         # of this run, with a folder for each step
failed_logs=$state/failed # a line for each log that has a failed test
rare=$state/rare          # a line for each test that failed and then passed its reruns: its name, a tab, its first log
python=(/usr/bin/python3 -B)
pass=''                   # the tier of the current step, unless that is plain

# Prints the commit, and a checksum of the changes to it. It fails outside a git checkout.
describe_sources() {
  git rev-parse HEAD && { git diff --binary HEAD && git ls-files -z --others --exclude-standard | xargs -0 -r sha256sum; } | sha256sum
}

# lock_logs: waits for another run in this clone, whose results this one would erase. A process of its own holds the lock
# until this script ends, so that no test inherits it.
lock_logs() {
  local lock
  mkdir -p "$logs"
  exec {lock}>"$logs.lock"
  flock --wait 2 "$lock" || { step "Waiting for another scripts/test in this clone" && flock "$lock"; }
  (tail --pid=$$ --sleep-interval=0.1 --follow /dev/null &>/dev/null &)
  exec {lock}>&-
}

# start_run OPTIONS: forgets the last run.
start_run() {
  rm -rf -- "$state"
  mkdir -p "$state"
  : >"$results"
  : >"$skips"
  printf '%s\n' "$1" >"$state/options"
  describe_sources >"$state/sources" 2>/dev/null
}

# continue_run OPTIONS: keeps the steps that the last run has finished.
continue_run() {
  local again="Run it without --continue to start again." sources
  [[ -f $state/options ]] || fail "there is no run to continue in $logs." "$again"
  [[ $(<"$state/options") == "$1" ]] || fail "the last run had other options: $(<"$state/options")" "$again"
  sources=$(describe_sources 2>/dev/null) || fail "--continue needs a git checkout, to compare the sources." "$again"
  [[ $(<"$state/sources") == "$sources" ]] || fail "the sources have changed since the last run." "$again"
  rm -f -- "$state"/*.built
  : >"$results"
}

title() { if [[ $1 == [0-9]* ]]; then echo "slice $1"; else echo "$1"; fi; }

# record NAME SECONDS PASSED FAILED [SKIPPED]
record() {
  printf '%-28s %5d s %6d passed %4d failed %4d skipped%s\n' "$1" "$2" "$3" "$4" "${5:-0}" "${pass:+   $(title "$pass")}" | tee -a -- "$results"
}

# meanwhile COMMAND...: runs it in the background. It has its own process group, so that all of it ends with this script.
background=()
trap 'kill -- "${background[@]/#/-}" 2>/dev/null' EXIT
meanwhile() {
  set -m
  {
    set +m
    "$@"
    exit 0
  } </dev/null &
  background+=($!)
  set +m
}

# await_latest: waits for the latest command of `meanwhile`. One that was killed could not record its failure.
await_latest() {
  wait "${background[-1]}" || record 'interrupted stage' 0 0 1
  unset 'background[-1]'
}

# build_once NAME PRESET TARGET...: fails if they do not build. Later calls with that name wait for the first one's result.
build_once() (
  local outcome=$state/$1.built log=$logs/$1-build.log begin=$SECONDS options=() target lock bad=0
  exec {lock}>>"$outcome"
  flock "$lock"
  if [[ ! -s $outcome ]]; then
    for target in "${@:3}"; do options+=(--target "$target"); done
    step "Building $1 (log: $log)"
    scripts/build --preset "$2" --tests "${strict[@]}" "${options[@]}" >"$log" 2>&1 || bad=1
    if ((bad)); then grep -vE '^\[[0-9]+/[0-9]+\]' -- "$log" | head -n 200 >&2; fi
    pass='' record "$1 build" $((SECONDS - begin)) 0 "$bad"
    echo "$bad" >"$outcome"
  fi
  [[ $(<"$outcome") == 0 ]]
)

# run_ctest NAME SOURCE SLOTS OPTION...: a step. It runs the tests of $tiers_now in a folder below build/, or in a CMake file.
# The options are those of tests/tiers/plan.py.
run_ctest() {
  local name=$1 source=$2 file=${1//[^a-z0-9]/-} begin=$SECONDS preset='' chosen_tests
  [[ -z $pass || $pass == core ]] || file+=-$(title "$pass" | tr ' ' -)
  [[ $source == *.cmake ]] || preset=${source%%/*} source=build/$source
  local log=$logs/$file.log plan=$state/$file
  if [[ -f $plan/result ]]; then
    tee -a -- "$results" <"$plan/result"
    return
  fi
  if [[ -d $plan ]]; then keep_interrupted_failures "$plan" "$log"; fi
  if ! chosen_tests=$("${python[@]}" tests/tiers/plan.py "$plan" "$source" --preset="$preset" --tiers="$tiers_now" --later="$tiers_later" "${@:4}"); then
    record "$name" $((SECONDS - begin)) 0 1
    return
  fi
  ((chosen_tests)) || return 0

  step "Running $name${pass:+ of $(title "$pass")} (log: $log)"
  local report=$plan/report.xml programs=build/$preset/test-reports good bad skipped
  rm -rf -- "$report" "$programs"
  ctest --test-dir "$plan" --parallel "$3" --label-regex '^chosen$' --no-tests=error --output-on-failure \
    --test-output-size-passed 1000000 --test-output-size-failed 100000000 --output-junit "$root/$report" 2>&1 |
    tee -- "$log" | sed -unE "/\*\*\*Skipped/d; s|$failed_line|FAILED: \1 (see $log)|p"
  local code=${PIPESTATUS[0]}
  if [[ ! -s $report ]]; then
    tail -n 40 -- "$log" >&2
    record "$name" $((SECONDS - begin)) 0 1
    return
  fi
  read -r good bad skipped < <("${python[@]}" tests/report/count.py "$skips" "$report" "$programs" || echo 0 1 0)
  # Tests that time out or cannot be run are not always counted as failures there.
  if ((code != 0 && bad == 0)); then bad=1; fi
  if ((bad && reruns)) && "${python[@]}" tests/tiers/rerun.py "$plan" "$rare" "$logs/rare"; then
    good=$((good + bad)) bad=0
  fi
  if ((bad)); then
    show_failures "$log"
    echo "$log" >>"$failed_logs"
  fi
  if [[ -s $plan/interrupted ]]; then bad=$((bad + $(wc -l <"$plan/interrupted"))); fi
  record "$name" $((SECONDS - begin)) "$good" "$bad" "$skipped" | tee -- "$plan/result"
}

failed_line='^ *[0-9]+/[0-9]+ Test +#[0-9]+: (.*\*\*\*.*)'

# keep_interrupted_failures PLAN LOG: an interrupted step starts again, and that must not turn a failure into a pass.
keep_interrupted_failures() {
  local kept=${2%.log}-interrupted.log
  [[ -f $2 && $2 -nt $1/CTestTestfile.cmake ]] || return 0
  sed -nE "/\*\*\*Skipped/d; s|$failed_line|FAILED before the interruption: \1 (see $kept)|p" -- "$2" | tee -a -- "$1/interrupted" | grep . || return 0
  cat -- "$2" >>"$kept"
  echo "$kept" >>"$failed_logs"
}

# The output of failed tests, and ctest's closing list of them, without the lines of those that passed.
show_failures() {
  grep -vE '^ *[0-9]+/[0-9]+ Test +#.*Passed|^ *Start +[0-9]+:|^\[-+\]|^$' "$1" |
    awk '/^\[ RUN /{ run = $0; next } /^\[       OK /{ run = ""; next } run != "" { print run; run = "" } { print } END { if (run != "") print run }' |
    tail -n 400 >&2
}

# print_tier_times: the minutes of the core and of each slice, and a warning for one that has outgrown its budget.
print_tier_times() {
  awk 'FNR == NR { if ($1 == "budget") budget[$2] = $3; next }
    match($0, / skipped   .*/) {
      tier = substr($0, RSTART + 11)
      if (!(tier in seconds)) order[++tiers] = tier
      seconds[tier] += $2
    }
    END {
      for (i = 1; i <= tiers; i++) {
        tier = order[i]
        split(tier, word)
        printf "%s  %s: %.1f minutes", i == 1 ? "\n" : "", tier, seconds[tier] / 60
        if (word[1] in budget && seconds[tier] > 1.25 * budget[word[1]])
          printf ", far above its budget of %.1f. If the caches were warm, run tests/tiers/measure.py", budget[word[1]] / 60
        print ""
      }
    }' "$table" "$results"
}

# print_summary SECONDS: fails if a test has failed.
print_summary() {
  local passed failed
  read -r passed failed < <(awk '{ for (i = 2; i <= NF; i++) sum[$i] += $(i - 1) } END { print sum["passed"] + 0, sum["failed"] + 0 }' "$results")
  if ((passed + failed == 0)) && [[ ! -s $skips ]]; then fail "no test was selected." "$table gives the tier and the stage of each slow test. --ci and --full include them."; fi
  printf '\n%sSummary%s (%d s)\n' "$bold" "$plain" "$1"
  sed 's/^/  /' -- "$results"
  print_tier_times
  if [[ -s $skips ]]; then
    printf '\n%s%d skipped%s (names: %s)\n' "$bold" "$(wc -l <"$skips")" "$plain" "$skips"
    cut -f 2 -- "$skips" | sort | uniq -c | sort -rn
  fi
  if [[ -s $rare ]]; then
    printf '\n%s%s%s: failed once, then passed three times alone. Find the cause.\n' "$bold" "$(count "$(wc -l <"$rare")" 'rare failure')" "$plain"
    sed -E 's/(.*)\t(.*)/  \1 (first log: \2)/' -- "$rare"
    cut -f 2 -- "$rare" | uniq | xargs "${python[@]}" tests/report/causes.py
  fi
  if [[ -s $failed_logs ]]; then xargs --arg-file "$failed_logs" "${python[@]}" tests/report/causes.py; fi
  if ((failed)); then printf '\nThe logs are in %s.\n' "$logs"; else next_lines "scripts/run-multi | start a cluster"; fi
  printf '\n%d passed, %d failed\n' "$passed" "$failed"
  ((failed == 0))
}
