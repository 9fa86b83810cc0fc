# Bash completion for distrikv and distrikvd. Commands, options and their values come from the program's --help.

_distrikv() {
  local word=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]}
  local help choices placeholder='' arguments=0 i
  local -a command=("${COMP_WORDS[0]}")
  COMPREPLY=()
  help=$("${command[@]}" --help 2>/dev/null) || return
  for ((i = 1; i < COMP_CWORD; i++)); do
    if ! grep -qxF -e "${COMP_WORDS[i]}" <<<"$(_distrikv_commands <<<"$help")"; then
      if [[ ${COMP_WORDS[i]} != -* && -z $(_distrikv_placeholder "${COMP_WORDS[i - 1]}" <<<"$help") ]]; then
        arguments=$((arguments + 1))
      fi
      continue
    fi
    command+=("${COMP_WORDS[i]}")
    help=$("${command[@]}" --help 2>/dev/null) || return
  done
  placeholder=$(_distrikv_placeholder "$previous" <<<"$help")
  if [[ -z $placeholder && $word != -* ]]; then
    placeholder=$(sed -n '/^Positionals:/I,/^$/p' <<<"$help" | grep '^  [A-Z]' |
      sed -nE "$((arguments + 1))s/^  [A-Z]+ (\{[^ ]+\}).*/\1/p")
  fi
  if [[ $placeholder == '{'* ]]; then
    choices=${placeholder//[\{\},]/ }
  elif [[ -n $placeholder ]]; then
    return  # bash offers file names
  elif [[ $word == -* ]]; then
    choices=$(sed -nE 's/^ {2,12}(-h, *)?(--[a-z-]+).*/\2/p' <<<"$help")
  else
    choices=$(_distrikv_commands <<<"$help")
  fi
  mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$word")
}

# What stands for the value of option $1 in a help text on stdin.
_distrikv_placeholder() {
  if [[ $1 =~ ^--[a-z-]+$ ]]; then sed -nE "s/^ {2,12}$1 ([^ ]+).*/\1/p"; fi
}

# The commands that a help text on stdin lists.
_distrikv_commands() { sed -n '/^[A-Z][a-z ]*commands:$/,/^$/s/^  \([a-z][a-z-]*\) .*/\1/p'; }

complete -o default -F _distrikv distrikv distrikvd
