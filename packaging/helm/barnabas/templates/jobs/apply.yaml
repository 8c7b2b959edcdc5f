{{- $apply := include "barnabas.apply" . | fromJson }}
{{- $hasContent := or $apply.file (.Values.security).enabled }}
{{- if or $hasContent (include "barnabas.newMinimum" .) }}
{{- $inputs := set (pick .Values "envFrom" "volumes" "volumeMounts") "env" (concat (.Values.env | default list) $apply.env) }}
{{- /* A new cluster stores min.insync.replicas by itself. */}}
{{- $events := empty $hasContent | ternary "post-upgrade" "post-install,post-upgrade" }}
{{ include "barnabas.job" (dict "root" . "name" "apply" "events" $events "weight" 0
  "secrets" (omit (include "barnabas.secrets" . | fromJson) "ca-key") "inputs" $inputs) }}
{{- end }}
