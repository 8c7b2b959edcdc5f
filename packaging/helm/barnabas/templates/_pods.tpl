{{/* What the pods of the nodes and of the jobs share. */}}

{{/* Takes two maps, and sets the keys of the second in the first. Unlike `merge`, it keeps false, and "" removes a key. */}}
{{- define "barnabas.override" -}}
{{- $result := first . }}
{{- range $key, $value := last . }}
{{- $_ := set $result $key $value }}
{{- if has (toJson $value) (list "null" `""`) }}
{{- $_ := unset $result $key }}
{{- end }}
{{- end }}
{{- toJson $result }}
{{- end }}

{{- define "barnabas.pod" -}}
# The variables of a service named kafka or barnabas would look like settings.
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- $context := dict "runAsNonRoot" true "fsGroup" 1000 "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
securityContext: {{ include "barnabas.override" (list $context .Values.podSecurityContext) }}
{{- end }}

{{- define "barnabas.container" -}}
image: {{ include "barnabas.image" . }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
securityContext: {{ include "barnabas.override" (list $context .Values.securityContext) }}
{{- end }}

{{/* The secrets of security.enabled by their directories in /mnt/chart, as JSON. */}}
{{- define "barnabas.secrets" -}}
{{- $name := include "barnabas.name" . }}
{{- $secrets := dict }}
{{- if (.Values.security).enabled }}
{{- $_ := set $secrets "admin" (.Values.security.adminPasswordSecret | default (print $name "-admin")) }}
{{- $_ := set $secrets "node" (.Values.security.nodePasswordSecret | default (print $name "-node")) }}
{{- $_ := set $secrets "tls" ((.Values.security.tls).secretName | default (print $name "-tls")) }}
{{- end }}
{{- if include "barnabas.generatesCertificates" . }}
{{- $_ := set $secrets "tls" (print $name "-ca") }}
{{- $_ := set $secrets "ca-key" (print $name "-ca-key") }}
{{- end }}
{{- toJson $secrets }}
{{- end }}

{{/* Takes some of those secrets. */}}
{{- define "barnabas.mounts" -}}
- { name: config, mountPath: /mnt/chart/files }
- { name: chart-work, mountPath: /mnt/shared/config }
{{- range $directory, $_ := . }}
- { name: chart-{{ $directory }}, mountPath: /mnt/chart/{{ $directory }} }
{{- end }}
{{- end }}

{{/* The mounts of the values, and /tmp unless it is among them. */}}
{{- define "barnabas.ownMounts" -}}
{{- $hasTmp := false }}
{{- range . }}
{{- $hasTmp = or $hasTmp (eq (clean .mountPath) "/tmp") }}
- {{ toJson . }}
{{- end }}
{{- if not $hasTmp }}
- { name: default-tmp, mountPath: /tmp }
{{- end }}
{{- end }}

{{/* Takes the context and the path. */}}
{{- define "barnabas.probe" -}}
{{- if include "barnabas.metricsPort" (first .) -}}
httpGet: { path: {{ last . }}, port: metrics, scheme: {{ include "barnabas.metricsScheme" (first .) | upper }} }
{{- else -}}
tcpSocket: { port: clients }
{{- end }}
{{- end }}

{{/* The value `affinity`. With racks, each of its alternatives also needs a machine that has the label. */}}
{{- define "barnabas.affinity" -}}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- with include "barnabas.rackLabel" . }}
{{- $hasLabel := dict "key" . "operator" "Exists" }}
{{- $ofNodes := $affinity.nodeAffinity | default dict }}
{{- $terms := ($ofNodes.requiredDuringSchedulingIgnoredDuringExecution).nodeSelectorTerms | default (list dict) }}
{{- range $terms }}
{{- $_ := set . "matchExpressions" (append (.matchExpressions | default list) $hasLabel) }}
{{- end }}
{{- $_ := set $affinity "nodeAffinity" (set $ofNodes "requiredDuringSchedulingIgnoredDuringExecution" (dict "nodeSelectorTerms" $terms)) }}
{{- end }}
{{- toJson $affinity }}
{{- end }}
