# Sourced by the scripts here: how they speak. Colours only on a terminal, errors on stderr, and every
# error says what to do about it.
# shellcheck shell=bash

if [[ -t 1 && -z ${NO_COLOR:-} && ${TERM:-dumb} != dumb ]]; then
  bold=$'\e[1m' dim=$'\e[2m' green=$'\e[32m' plain=$'\e[0m'
else
  bold='' dim='' green='' plain=''
fi
if [[ -t 2 && -z ${NO_COLOR:-} && ${TERM:-dumb} != dumb ]]; then
  red=$'\e[31m' yellow=$'\e[33m' plain2=$'\e[0m'
else
  red='' yellow='' plain2=''
fi

# What is being done now.
step() { printf '%s==>%s %s\n' "$bold" "$plain" "$*"; }
# What came of it.
done_line() { printf '%s ok%s %s\n' "$green" "$plain" "$*"; }
warn() { printf '%swarning:%s %s\n' "$yellow" "$plain2" "$*" >&2; }

# fail MESSAGE [WHAT TO DO]...: ends the script with exit code 1.
fail() {
  printf '%serror:%s %s\n' "$red" "$plain2" "$1" >&2
  shift
  local advice
  for advice in "$@"; do printf '       %s\n' "$advice" >&2; done
  exit 1
}

# Before anything else fails less clearly: macOS has bash 3, and the programs need glibc.
if [[ $OSTYPE != linux* || $OSTYPE == *musl* ]]; then
  fail "distri-kv needs Linux with glibc, not $OSTYPE. Here, run it in a container or a virtual machine, and use it over HTTP." \
    "For example: docker compose --file scripts/docker/compose.yaml up --build --wait"
fi

# logged LOG COMMAND...: appends the command's output to the file LOG, and shows it only if the command fails.
logged() {
  local before
  before=$(wc -c <"$1")
  "${@:2}" >>"$1" 2>&1 && return
  tail -c "+$((before + 1))" -- "$1" >&2
  return 1
}

# usage_error MESSAGE: ends the script with exit code 2.
usage_error() {
  printf '%serror:%s %s\n       %s --help shows the options.\n' "$red" "$plain2" "$1" "$(display_path "$0")" >&2
  exit 2
}

# count NUMBER THING: "1 node", "2 nodes".
count() { printf '%s %s%s' "$1" "$2" "$( (($1 == 1)) || printf s)"; }

# next_lines "COMMAND | what it does"...: what to type now.
next_lines() {
  local line command width=0
  for line in "$@"; do
    command=${line%% | *}
    if ((${#command} > width)); then width=${#command}; fi
  done
  printf '\n%sNext:%s\n' "$bold" "$plain"
  for line in "$@"; do printf "  %-${width}s   %s%s%s\n" "${line%% | *}" "$dim" "${line#* | }" "$plain"; done
}

# A path as the user would type it from where they stand.
display_path() {
  local path=$1 stand
  stand=$(pwd -P)
  if [[ $path == "$stand"/* ]]; then path=${path#"$stand"/}; fi
  printf '%q' "$path"
}

# script NAME: one of these scripts, as the user would type it from where they stand.
script() { display_path "$here/$1"; }

# required_value OPTION ARGUMENTS-LEFT: an option that takes a value must have one.
required_value() { (($2 >= 2)) || usage_error "$1 needs a value."; }

# seconds_of OPTION DURATION: prints it in seconds, rounded up. The forms are those of messages/text/duration_text.hpp.
seconds_of() {
  LC_ALL=C awk 'BEGIN {
    split("second 1 minute 60 hour 3600 hr 3600 day 86400 week 604800", units)
    number = "^[ \t]*[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][-+]?[0-9]+)?[ \t]*"
    text = ARGV[1] ~ (number "$") ? ARGV[1] "s" : ARGV[1]
    while (match(text, number)) {
      count = substr(text, 1, RLENGTH)
      text = substr(text, RLENGTH + 1)
      if (!match(text, /^[a-z]+/)) exit 1
      unit = substr(text, 1, RLENGTH)
      text = substr(text, RLENGTH + 1)
      if (length(unit) > 2) sub(/s$/, "", unit)
      unit_ms = unit == "ms"
      for (i = 1; !unit_ms && i in units; i += 2) if (index(units[i], unit) == 1) unit_ms = 1000 * units[i + 1]
      if (!unit_ms) exit 1
      ms += count * unit_ms
    }
    if (text !~ /^[ \t]*$/ || !(ms > 0 && ms <= 9e18)) exit 1
    printf "%.0f\n", ms < 1 ? 1 : int((ms + 999.5) / 1000)
  }' "$2" || usage_error "$1 must be a positive number of seconds, or a duration such as 90s or 2m, not $2."
}

# required_folder OPTION [VALUE]...: an unset variable must not select the default or the current folder.
required_folder() { [[ -n ${2:-} ]] || usage_error "$1 needs a folder."; }
