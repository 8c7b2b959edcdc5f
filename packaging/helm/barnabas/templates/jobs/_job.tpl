{{/* The metadata of a hook. Takes `root`, `name`, `events` and `weight`. */}}
{{- define "barnabas.hook" -}}
name: {{ include "barnabas.name" .root }}-{{ .name }}
labels: {{ include "barnabas.labels" .root }}
annotations:
  helm.sh/hook: {{ .events }}
  helm.sh/hook-weight: {{ quote .weight }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  helm.sh/hook-output-log-policy: hook-failed
{{- end }}

{{/*
A job that runs the script of its name. Besides the keys of a hook, it takes `secrets` to mount, `inputs` with env,
envFrom, volumes and volumeMounts, and optionally `arguments`, an `account` for the API, `retries`, and `isOutsideMesh`.
*/}}
{{- define "barnabas.job" -}}
{{- $values := .root.Values }}
{{- $account := include "barnabas.account" .root }}
{{- /* An account that this release creates may not exist yet. */}}
{{- if and (include "barnabas.createsAccount" .root) (hasPrefix "pre-" .events) }}
{{- $account = (include "barnabas.installed" .root | fromJson).account }}
{{- end }}
{{- /* With the labels of the nodes, the pod would get their clients. */}}
{{- $labels := set (include "barnabas.labels" .root | fromJson) "app.kubernetes.io/name" (print "barnabas-" .name) }}
{{- /* A job with a sidecar never ends. */}}
{{- $annotations := empty .isOutsideMesh | ternary dict (dict "sidecar.istio.io/inject" "false" "linkerd.io/inject" "disabled") -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "barnabas.hook" . | nindent 2 }}
spec:
  backoffLimit: {{ .retries | default 0 }}
  template:
    metadata:
      labels: {{ include "barnabas.override" (list $labels ($values.jobs).podLabels) }}
      annotations: {{ include "barnabas.override" (list $annotations ($values.jobs).podAnnotations) }}
    spec:
      restartPolicy: Never
      {{- include "barnabas.pod" .root | nindent 6 }}
      {{- with .account | default $account }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: {{ hasKey . "account" }}
      {{- with ($values.affinity).nodeAffinity }}
      affinity: { nodeAffinity: {{ toJson . }} }
      {{- end }}
      containers:
        - name: barnabas
          {{- include "barnabas.container" .root | nindent 10 }}
          command: {{ concat (list "bash" (print "/mnt/chart/files/" .name)) (.arguments | default list) | toJson }}
          env: {{ .inputs.env | default list | toJson }}
          envFrom: {{ .inputs.envFrom | default list | toJson }}
          {{- /* A namespace with a quota may require limits. */}}
          {{- $limits := pick (($values.resources).limits | default dict) "cpu" "memory" }}
          {{- /* With less than 100m, a job takes minutes on a busy machine. A request must not exceed its limit. */}}
          {{- $cpu := toString $limits.cpu | regexMatch "^([0-9]{1,2}m|0\\.0)" | ternary $limits.cpu "100m" }}
          {{- $resources := dict "requests" (dict "cpu" $cpu "memory" "64Mi") "limits" $limits }}
          resources: {{ ($values.jobs).resources | default $resources | toJson }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kafka/data }
            {{- include "barnabas.mounts" .secrets | nindent 12 }}
            {{- include "barnabas.ownMounts" .inputs.volumeMounts | trim | nindent 12 }}
      volumes:
        - { name: config, configMap: { name: {{ include "barnabas.name" .root }}-jobs } }
        - { name: chart-work, emptyDir: { medium: Memory } }
        - { name: data, emptyDir: {} }
        - { name: default-tmp, emptyDir: {} }
        {{- /* cert-manager creates its secret only after the first hooks. */}}
        {{- range $directory, $secret := .secrets }}
        - { name: chart-{{ $directory }}, secret: { secretName: {{ quote $secret }}, optional: {{ hasPrefix "pre-" $.events }} } }
        {{- end }}
        {{- /* A claim may be attached to another machine, so the job `apply` mounts only one that has its credentials. */}}
        {{- $needed := list }}
        {{- range .inputs.volumeMounts }}
        {{- if hasPrefix (clean .mountPath) (($values.maintenance).commandConfig | default "") }}
        {{- $needed = append $needed .name }}
        {{- end }}
        {{- end }}
        {{- range .inputs.volumes }}
        {{- if and .persistentVolumeClaim (eq $.name "apply") (not (has .name $needed)) }}
        - { name: {{ quote .name }}, emptyDir: {} }
        {{- else }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
{{- end }}
