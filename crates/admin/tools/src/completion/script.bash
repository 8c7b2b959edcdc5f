_barnabas() {
  local program=${COMP_WORDS[0]/#\~/$HOME} words=() word previous= index
  # A kafka-* name may be Apache Kafka's own script, so it is never called.
  if [[ ${program##*/} != barnabas ]]; then
    program=$(type -P -- "$program")
    program=${program%/*}/barnabas-run
    [[ -x $program ]] || program=barnabas
  fi
  # Bash splits words at = and :, so the parts are joined again.
  for ((index = 0; index <= COMP_CWORD; index++)); do
    word=${COMP_WORDS[index]}
    if [[ $word == [=:] || ($previous == [=:] && -n $word) ]]; then
      words[${#words[@]}-1]+=$word
    else
      words+=("$word")
    fi
    previous=$word
  done
  local last=${words[${#words[@]}-1]}
  local kept=${last%"${previous#[=:]}"}
  COMPREPLY=()
  # The names of groups can contain any character, so they are quoted.
  while IFS= read -r word; do
    printf -v word %q "${word#"$kept"}"
    COMPREPLY+=("${word//\\,/,}")
  done < <("$program" completion -- "${words[@]}" 2>/dev/null)
  if [[ ${COMPREPLY[0]-} == *= ]]; then compopt -o nospace 2>/dev/null; fi
  return 0
}
complete -o default -F _barnabas @COMMANDS@
