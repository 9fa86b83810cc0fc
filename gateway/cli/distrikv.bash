#compdef distrikv distrikvd
# Completion of distrikv and distrikvd, for bash and zsh. Commands, options and their values come from the program's --help.
# Source it in either shell, or install it as _distrikv in zsh's fpath. The shared functions index no array, since zsh counts from 1.

# Prints the choices for the last of its arguments, which are the command line up to the cursor. Without any, the shell offers files.
_distrikv_choices() {
  local help placeholder='' arguments=0
  local -a program=("${1/#\~\//$HOME/}")
  help=$("${program[@]}" --help 2>/dev/null) || return
  while shift && (($# > 1)); do
    if [[ -n $placeholder || $1 == -* ]]; then
      placeholder=$(_distrikv_placeholder "$1" <<<"$help")
    elif [[ -n $1 ]] && grep -qxF -e "$1" <<<"$(_distrikv_commands <<<"$help")"; then
      program+=("$1")
      help=$("${program[@]}" --help 2>/dev/null) || return
    else
      arguments=$((arguments + 1))
    fi
  done
  if [[ $1 == --*=* ]]; then
    placeholder=$(_distrikv_placeholder "${1%%=*}" <<<"$help")
    [[ -n $placeholder ]] || return
  elif [[ -z $placeholder && $1 != -* ]]; then
    placeholder=$(sed -n '/^Positionals:/I,/^$/p' <<<"$help" | grep '^  [A-Z]' |
      sed -nE "$((arguments + 1))s/^  [A-Z]+ (\{[^ ]+\}).*/\1/p")
  fi
  if [[ $placeholder == '{'* ]]; then
    tr '{},' ' ' <<<"$placeholder"
  elif [[ -n $placeholder ]]; then
    return
  elif [[ $1 == -* ]]; then
    sed -nE 's/^ {2,12}(-h, *)?(--[a-z-]+).*/\2/p' <<<"$help"
  else
    _distrikv_commands <<<"$help"
  fi
}

# What stands for the value of option $1 in a help text on stdin.
_distrikv_placeholder() {
  if [[ $1 =~ ^--[a-z-]+$ ]]; then sed -nE "s/^ {2,12}$1 ([^ ]+).*/\1/p"; fi
}

# The commands that a help text on stdin lists.
_distrikv_commands() { sed -n '/^[A-Z][a-z ]*commands:$/,/^$/s/^  \([a-z][a-z-]*\) .*/\1/p'; }

# shellcheck disable=SC2046,SC2154  # the choices are split into words; zsh sets words, CURRENT and funcstack
if [[ -n ${ZSH_VERSION-} ]]; then
  _distrikv() {
    compset -P 1 '--*='
    compadd -- $(_distrikv_choices "${words[@]:0:$CURRENT}") || _files
  }
  # From fpath, this file is the body of the first call.
  if [[ ${funcstack[1]} == _distrikv && -n ${CURRENT-} ]]; then _distrikv; else compdef _distrikv distrikv distrikvd; fi
else
  _distrikv() {
    local word last=''
    local -a typed=()
    for word in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do # bash splits words at ':' and '='
      if [[ $word =~ ^[:=]+$ || ($last =~ ^[:=]+$ && $word != -*) ]]; then typed[-1]+=$word; else typed+=("$word"); fi
      last=$word
    done
    mapfile -t COMPREPLY < <(compgen -W "$(_distrikv_choices "${typed[@]}")" -- "${last##*=}")
  }
  complete -o default -F _distrikv distrikv distrikvd
fi
