#compdef @COMMANDS@
_barnabas() {
  local program=${${(Q)words[1]}/#\~/$HOME}
  # A kafka-* name may be Apache Kafka's own script, so it is never called.
  if [[ ${program:t} != barnabas ]]; then
    program=${program:c:h}/barnabas-run
    [[ -x $program && $program != ./barnabas-run ]] || program=barnabas
  fi
  local -a found
  found=(${(f)"$($program completion -- "${(@Q)words[1,CURRENT]}" 2>/dev/null)"})
  if (( $#found )); then
    compadd -S '' -- ${(M)found:#*=}
    compadd -- ${found:#*=}
    return 0
  fi
  _files
}
if [[ $funcstack[1] == _barnabas ]]; then _barnabas "$@"; else compdef _barnabas @COMMANDS@; fi
