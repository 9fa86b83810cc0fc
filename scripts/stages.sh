# Sourced by scripts/test: runs builds and test programs, also side by side, and records their results in build/test-logs.
# shellcheck shell=bash disable=SC2154

logs=build/test-logs
results=$logs/results.txt # a line for each step that has ended
skips=$logs/skipped.txt   # a line for each skipped test: its name, a tab, the reason
state=$logs/state         # of this run
failed_logs=$state/failed # a line for each log that has a failed test
rm -rf -- "$state"
mkdir -p "$state"
: >"$results"
: >"$skips"

# record NAME SECONDS PASSED FAILED [SKIPPED]
record() {
  printf '%-28s %5d s %6d passed %4d failed %4d skipped\n' "$1" "$2" "$3" "$4" "${5:-0}" | tee -a -- "$results"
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

# at_low_priority COMMAND...: for `meanwhile`. The command gets only the processor time that the tests leave.
at_low_priority() {
  local shell=$BASHPID
  renice -n 19 -p "$shell" >/dev/null
  "$@"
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
    record "$1 build" $((SECONDS - begin)) 0 "$bad"
    echo "$bad" >"$outcome"
  fi
  [[ $(<"$outcome") == 0 ]]
)

# Sanitizers of GCC 12 do not start where the kernel randomizes addresses widely, as new ones do.
fixed_addresses=()
if setarch "$(uname -m)" -R true 2>/dev/null; then fixed_addresses=(setarch "$(uname -m)" -R); fi

# set_properties LIST PROPERTIES: prints ctest's commands for those test names on standard input that the file LIST matches.
set_properties() {
  grep -aEf <(grep -vE '^(#|$)' "$1") | sed "s/.*/set_tests_properties([=[&]=] PROPERTIES $2)/"
}

# plan_tests PLAN FOLDER: makes a folder from which ctest runs the tests of build/FOLDER, because two runs of ctest cannot
# share one. Slow tests start first, and a busy one takes three slots.
plan_tests() {
  local file=$1/CTestTestfile.cmake names
  mkdir -p -- "$1"
  printf 'subdirs([=[%s]=])\n' "$root/build/$2" >"$file"
  names=$(ctest --test-dir "$1" --show-only | sed -nE 's/^ *Test +#[0-9]+: //p')
  set_properties tests/long.txt 'COST 5000' <<<"$names" >>"$file"
  set_properties tests/busy.txt 'COST 6000 PROCESSORS 3' <<<"$names" >>"$file"
}

# run_ctest NAME FOLDER SLOTS OPTION...: runs the tests that ctest selects by the options, in a folder below build/.
run_ctest() {
  local name=$1 file=${1//[^a-z0-9]/-} begin=$SECONDS
  local log=$logs/$file.log report=$logs/$file.xml programs=build/${2%%/*}/test-reports good bad skipped
  step "Running $name (log: $log)"
  rm -rf -- "$report" "$programs"
  plan_tests "$state/$file" "$2"
  "${fixed_addresses[@]}" ctest --test-dir "$state/$file" --parallel "$3" "${@:4}" --no-tests="$if_no_tests" \
    --output-on-failure --test-output-size-passed 1000000 --output-junit "$root/$report" 2>&1 |
    tee -- "$log" | sed -unE "/\*\*\*Skipped/d; s|^ *[0-9]+/[0-9]+ Test +#[0-9]+: (.*\*\*\*.*)|FAILED: \1 (see $log)|p"
  local code=${PIPESTATUS[0]}
  if [[ ! -s $report ]]; then
    tail -n 40 -- "$log" >&2
    record "$name" $((SECONDS - begin)) 0 1
    return
  fi
  read -r good bad skipped < <(/usr/bin/python3 tests/report/count.py "$skips" "$report" "$programs" || echo 0 1 0)
  # Tests that time out or cannot be run are not always counted as failures there.
  if ((code != 0 && bad == 0)); then bad=1; fi
  # ctest ignores a selection that it cannot compile.
  if grep -aq '^RegularExpression::compile' -- "$log"; then bad=$((bad + 1)); fi
  if ((bad)); then
    show_failures "$log"
    echo "$log" >>"$failed_logs"
  fi
  record "$name" $((SECONDS - begin)) "$good" "$bad" "$skipped"
}

# The output of failed tests, and ctest's closing list of them, without the lines of those that passed.
show_failures() {
  grep -vE '^ *[0-9]+/[0-9]+ Test +#.*Passed|^ *Start +[0-9]+:|^\[-+\]|^$' "$1" |
    awk '/^\[ RUN /{ run = $0; next } /^\[       OK /{ run = ""; next } run != "" { print run; run = "" } { print } END { if (run != "") print run }' |
    tail -n 400 >&2
}

# run_unittest NAME ARGUMENT...: of Debian's own Python. Another one may stand first in PATH, without the packages.
# unittest has no time limit, as ctest has. KILL: unshare, which the clients run under, ignores TERM.
run_unittest() {
  local begin=$SECONDS log=$logs/$1.log good bad skipped limit=900
  step "Running $1 tests (log: $log)"
  PYTHONPATH=gateway/python PYTHONDONTWRITEBYTECODE=1 timeout --foreground --signal KILL "$limit" \
    /usr/bin/python3 "${@:2}" >"$log" 2>&1
  local code=$?
  if ((code != 0 && SECONDS - begin >= limit)); then printf '\nThe %s tests did not end within %d s.\n' "$1" "$limit" >>"$log"; fi
  read -r good bad skipped < <(/usr/bin/python3 tests/report/count.py "$skips" "$log" || echo 0 1 0)
  if ((bad == 0 && (code != 0 || good + skipped == 0))); then bad=1; fi
  if ((bad)); then
    cat -- "$log" >&2
    echo "$log" >>"$failed_logs"
  fi
  record "$1" $((SECONDS - begin)) "$good" "$bad" "$skipped"
}

# Says how often each target ran: one test each.
run_fuzzers() {
  local begin=$SECONDS log=$logs/fuzz.log details=$logs/libfuzzer.log ran bad=0
  step "Running the fuzz targets (log: $details)"
  # A finding's input is left in the folder of the logs.
  (cd -- "$logs" && "${fixed_addresses[@]}" ../asan/bin/distrikv-fuzz "$root/tests/fuzz/corpus") 2>"$details" | tee -- "$log"
  if ((PIPESTATUS[0])); then
    bad=$(grep -cE '^[a-z_]+: ' -- "$log") bad=$((bad > 0 ? bad : 1))
    grep -vE '^#[0-9]+' -- "$details" | tail -n 200 >&2
  fi
  ran=$(grep -cE '^[a-z_]+ +[0-9]+ executions' -- "$log")
  record fuzz $((SECONDS - begin)) "$ran" "$bad"
}
