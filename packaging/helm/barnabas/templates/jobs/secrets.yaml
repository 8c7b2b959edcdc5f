{{- $name := include "barnabas.name" . }}
{{- $secrets := include "barnabas.secrets" . | fromJson }}
{{- $passwords := (include "barnabas.apply" . | fromJson).generated }}
{{- range $user, $secret := pick $secrets "admin" "node" }}
{{- if not (get $.Values.security (print $user "PasswordSecret")) }}
{{- $passwords = append $passwords $secret }}
{{- end }}
{{- end }}
{{- $all := concat $passwords (hasKey $secrets "ca-key" | ternary (list $secrets.tls (get $secrets "ca-key")) list) }}
{{- if $all }}
{{- $hook := dict "root" . "name" "secrets" "events" "pre-install,pre-upgrade" "weight" -3 }}
# The account and its role exist only while the hooks run.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "barnabas.hook" $hook | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "barnabas.hook" $hook | nindent 2 }}
rules:
  - { apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: {{ toJson $all }} }
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "barnabas.hook" $hook | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-secrets }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-secrets, namespace: {{ quote .Release.Namespace }} }
---
{{ include "barnabas.job" (dict "root" . "name" "secrets" "events" $hook.events "weight" -2 "secrets" dict "inputs" dict
  "arguments" $passwords "account" (print $name "-secrets") "retries" 1 "isOutsideMesh" true) }}
{{- end }}
