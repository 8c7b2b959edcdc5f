function __barnabas_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l program $words[1]
    # A kafka-* name may be Apache Kafka's own script, so it is never called.
    if not string match -qr '(^|/)barnabas$' -- $program
        set program (command -s -- $program | string replace -r '[^/]*$' barnabas-run)
    end
    command -q -- "$program"; or set program barnabas
    set -l found (command -q -- $program; and $program completion -- $words "$current" 2>/dev/null)
    if set -q found[1]
        printf '%s\n' $found
    else
        __fish_complete_path "$current"
    end
end
for name in @COMMANDS@
    complete -c $name -f -a '(__barnabas_complete)'
end
