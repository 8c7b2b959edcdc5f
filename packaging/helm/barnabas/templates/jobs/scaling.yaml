{{- /* Tools that only render the chart cannot look anything up. For them the job runs before every upgrade. */}}
{{- $mayChange := ne (toString (include "barnabas.installed" . | fromJson).replicas) (int .Values.replicas | toString) }}
{{- if and $mayChange (include "barnabas.removesBrokers" .) }}
{{ include "barnabas.job" (dict "root" . "name" "scaling" "events" "pre-upgrade" "weight" 0
  "secrets" (omit (include "barnabas.secrets" . | fromJson) "ca-key") "inputs" ((.Values.security).enabled | empty | ternary .Values dict)) }}
{{- end }}
