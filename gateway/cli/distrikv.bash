# Bash completion for distrikv. Commands, options and their values come from the program's --help.

_distrikv() {
  local word=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]}
  local help choices placeholder='' i
  local -a command=("${COMP_WORDS[0]}")
  COMPREPLY=()
  help=$("${command[@]}" --help 2>/dev/null) || return
  for ((i = 1; i < COMP_CWORD; i++)); do
    grep -qxF -e "${COMP_WORDS[i]}" <<<"$(_distrikv_commands <<<"$help")" || continue
    command+=("${COMP_WORDS[i]}")
    help=$("${command[@]}" --help 2>/dev/null) || return
  done
  if [[ $previous =~ ^--[a-z-]+$ ]]; then
    placeholder=$(sed -nE "s/^ {2,12}$previous ([^ ]+).*/\1/p" <<<"$help")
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

# The commands that a help text on stdin lists.
_distrikv_commands() { sed -n '/^Subcommands:/I,/^$/s/^  \([a-z][a-z-]*\) .*/\1/p'; }

complete -o default -F _distrikv distrikv
