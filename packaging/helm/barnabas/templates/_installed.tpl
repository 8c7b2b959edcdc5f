{{/* What the cluster has now, as JSON. Tools that only render the chart, such as Argo CD, find nothing. */}}
{{- define "barnabas.installed" -}}
{{- $name := include "barnabas.name" . }}
{{- $state := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-state") }}
{{- $installed := dict "state" ($state.data | default dict) }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $_ := set $installed "replicas" (toString .spec.replicas) }}
{{- $_ := set $installed "isRunning" (or .spec.replicas .status.replicas | empty | not) }}
{{- $_ := set $installed "isReady" (ge (int .status.readyReplicas) (int .spec.replicas)) }}
{{- $_ := set $installed "account" .spec.template.spec.serviceAccountName }}
{{- $_ := set $installed "image" (first .spec.template.spec.containers).image }}
{{- $_ := set $installed "size" (first .spec.volumeClaimTemplates).spec.resources.requests.storage }}
{{- range .spec.template.spec.volumes }}
{{- if eq .name "config" }}
{{- $_ := set $installed "properties" (lookup "v1" "ConfigMap" $.Release.Namespace .configMap.name | dig "data" "server.properties" "") }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson $installed }}
{{- end }}

{{/*
Which nodes format an empty volume, as JSON. The first `formattedNodes` have had a formatted one, so an empty volume of
theirs is a lost one. They format it only if `all` is true.
*/}}
{{- define "barnabas.formatting" -}}
{{- $installed := include "barnabas.installed" . | fromJson }}
{{- $state := $installed.state }}
{{- $given := toString .Values.formatEmptyVolumes }}
{{- $count := int $state.formattedNodes }}
{{- /* The chart of 0.4.0 has stored no count. */}}
{{- $wasOff := eq (toString $state.formatEmptyVolumes) "false" }}
{{- if and (not $count) (or $wasOff (eq $given "false")) }}
{{- $count = int $state.replicas | default (int $installed.replicas) | default .Values.replicas }}
{{- end }}
{{- if $installed.isReady }}
{{- $count = max $count $installed.replicas }}
{{- end }}
{{- toJson (dict "formattedNodes" (min $count .Values.replicas) "all" (or (eq $given "true") (not $count))) }}
{{- end }}

{{- define "barnabas.fullRestart" -}}
Stop all nodes, which keeps their volumes, and repeat the upgrade: kubectl -n {{ .Release.Namespace }} delete statefulset {{ include "barnabas.name" . }} --cascade=foreground
{{- end }}

{{/*
The min.insync.replicas to store as the cluster's default, which overrides the nodes' files. It is empty until the values
change it, because someone may have set the default by hand. Then it stays, because that upgrade may fail before its job.
*/}}
{{- define "barnabas.newMinimum" -}}
{{- $wanted := include "barnabas.setting" (list . "min.insync.replicas") }}
{{- $state := (include "barnabas.installed" . | fromJson).state }}
{{- $before := $state.minimum | default "" }}
{{- $isGiven := list .Values.config .Values.env | toJson | regexMatch `"(min\.insync\.replicas|KAFKA_MIN_INSYNC_REPLICAS)"` }}
{{- $mayHaveChanged := empty $before | ternary $isGiven (ne $before $wanted) }}
{{- if and (or $mayHaveChanged $state.storedMinimum) (regexMatch "^[0-9]+$" $wanted) (not (include "barnabas.lacksCredentials" .)) }}
{{- $wanted }}
{{- end }}
{{- end }}
