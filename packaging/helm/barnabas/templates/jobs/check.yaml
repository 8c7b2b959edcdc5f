{{- if dig "checkJob" true (.Values.maintenance | default dict) }}
{{- /* The job must start although a secret comes only with this upgrade, or a claim is attached to another machine. */}}
{{- $inputs := pick .Values "env" "envFrom" "volumes" "volumeMounts" | toJson | fromJson }}
{{- $references := list }}
{{- range $inputs.env }}
{{- $references = concat $references (list (.valueFrom).secretKeyRef (.valueFrom).configMapKeyRef) }}
{{- end }}
{{- range $inputs.envFrom }}
{{- $references = concat $references (list .secretRef .configMapRef) }}
{{- end }}
{{- $volumes := list }}
{{- range $inputs.volumes }}
{{- range append ((.projected).sources | default list) . }}
{{- $references = concat $references (list .secret .configMap) }}
{{- end }}
{{- $volumes = append $volumes (or .secret .configMap .projected .downwardAPI | empty | ternary (dict "name" .name "emptyDir" dict) .) }}
{{- end }}
{{- range compact $references }}
{{- $_ := set . "optional" true }}
{{- end }}
{{- /* A parent chart may create the account or the pull secret, which the job would wait for in vain. */}}
{{- $events := contains "/charts/" .Template.BasePath | ternary "pre-upgrade" "pre-install,pre-upgrade" }}
{{ include "barnabas.job" (dict "root" . "name" "check" "events" $events "weight" -1
  "secrets" (include "barnabas.secrets" . | fromJson) "inputs" (set $inputs "volumes" $volumes) "isOutsideMesh" true) }}
{{- end }}
