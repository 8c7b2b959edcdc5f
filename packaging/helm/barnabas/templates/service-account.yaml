{{- $name := include "barnabas.name" . }}
{{- if include "barnabas.createsAccount" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "barnabas.account" . | quote }}
  labels: {{ include "barnabas.labels" . }}
  annotations: {{ (.Values.serviceAccount).annotations | default dict | toJson }}
{{- end }}

{{- /* What scripts/node/prepare reads. */}}
{{- $roles := list }}
{{- if (.Values.external).type }}
{{- $roles = append $roles (dict "kind" "Role" "name" $name "resource" "services") }}
{{- end }}
{{- if or (.Values.racks).enabled (and (eq (toString (.Values.external).type) "NodePort") (not (.Values.external).host)) }}
{{- /* Another namespace may have a release of the same name. */}}
{{- $roles = append $roles (dict "kind" "ClusterRole" "name" (print $name "." .Release.Namespace) "resource" "nodes") }}
{{- end }}
{{- range $roles }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ .kind }}
metadata:
  name: {{ .name }}
  labels: {{ include "barnabas.labels" $ }}
rules:
  - { apiGroups: [""], resources: [{{ .resource }}], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ .kind }}Binding
metadata:
  name: {{ .name }}
  labels: {{ include "barnabas.labels" $ }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: {{ .kind }}, name: {{ .name }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "barnabas.account" $ | quote }}, namespace: {{ quote $.Release.Namespace }} }
{{- end }}
