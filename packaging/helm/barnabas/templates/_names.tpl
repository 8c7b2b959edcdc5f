{{- define "barnabas.name" -}}
{{ contains "barnabas" .Release.Name | ternary .Release.Name (printf "%s-barnabas" .Release.Name) | trunc 52 | trimSuffix "-" }}
{{- end }}

{{/* Each pod has a host name in this domain. */}}
{{- define "barnabas.domain" -}}
{{ include "barnabas.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "barnabas.labels" -}}
{{ dict "app.kubernetes.io/name" "barnabas" "app.kubernetes.io/instance" .Release.Name | toJson }}
{{- end }}
