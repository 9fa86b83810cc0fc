#!/usr/bin/env bash
# The command that `distrikv queue work` runs for each job. ../README.md has the steps and the events.
# WORKER_URLS and WORKER_TOKEN let it use its receipt. It snoozes with exit code 75, and fails for good with 65.
set -uo pipefail

cancelled=false
trap 'cancelled=true' TERM
size=$(stat --dereference --format=%s /dev/stdin)
read -r name steps

report() {
  printf '{"event": "%s", "job": "%s", "try_number": %d, "cancelled": %s, "size": %d, "content_type": "%s"}\n' \
    "$1" "$name" "$DISTRIKV_JOB_TRY" "$cancelled" "$size" "${DISTRIKV_JOB_CONTENT_TYPE//\"/\\\"}"
}

# post TARGET BODY: tries each node, and ends the command if none accepts it.
post() {
  local url
  for url in $WORKER_URLS; do
    curl --silent --fail --max-time 5 --output /dev/null ${WORKER_TOKEN:+--oauth2-bearer "$WORKER_TOKEN"} --data-binary "$2" "$url$1" && return
  done
  exit 1
}

has_come() {
  case $1 in
    stop) [[ -e $DISTRIKV_JOB_STOP_FILE ]] ;;
    cancel) $cancelled ;;
    *) [[ -e $1 ]] ;;
  esac
}

receipt=/v1/receipts/$DISTRIKV_JOB_RECEIPT
report start
for step in $steps; do
  text=${step#*=}
  case ${step%%=*} in
    pass) if [[ -e $text ]]; then break; else continue; fi ;;
    open) : >"$text" ;;
    await) until has_come "$text"; do sleep 0.05; done ;;
    sleep | block) sleep "${text}e-3" ;;
    crash) kill -KILL "$WORKER_PID" && sleep 60 ;;
    spawn) sh -c 'setsid sleep 600 & echo $! $$ >"$0.new" && mv "$0.new" "$0" && exec sleep 600' "$text" ;;
    extend) post "$receipt?hold=${text}ms" '' ;;
    finish) post /v1/batch '{"atomic": true, "operations": [{"op": "finish_job", "receipt": "'"$DISTRIKV_JOB_RECEIPT"'"},
                                                            {"op": "increment", "key": "'"$text"'"}]}' ;;
    give-back) post "$receipt?delay=${text}ms" '' ;;
    set-aside) post "$receipt?dead=true" "$text" ;;
    snooze) report "$step" && exit 75 ;;
    fail) echo "$text" >&2 && exit 1 ;;
    permanent) echo "$text" >&2 && exit 65 ;;
    abort) trap - TERM && kill -TERM $$ ;;
    *) exit 127 ;;
  esac
  report "$step"
done
report return
