{{- $installed := include "barnabas.installed" . | fromJson }}
{{- /* A misspelled key fails only the upgrade that adds it. A release that runs with one must stay upgradable. */}}
{{- $newKeys := list }}
{{- range $key, $_ := .Values.config }}
{{- if and $installed.properties (not (contains (printf "\n%s=" $key) (print "\n" $installed.properties))) }}
{{- $newKeys = append $newKeys $key }}
{{- end }}
{{- end }}
{{- $mountPaths := list }}
{{- range $mount := .Values.volumeMounts }}
{{- range $.Values.volumes }}
{{- if and (eq .name $mount.name) (not (hasKey . "emptyDir")) }}
{{- $mountPaths = append $mountPaths $mount.mountPath }}
{{- end }}
{{- end }}
{{- end }}
# The files of all jobs. The nodes' own ConfigMap changes only after the check.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "barnabas.hook" (dict "root" . "name" "jobs" "events" "pre-install,pre-upgrade,post-install,post-upgrade" "weight" -3) | nindent 2 }}
data:
  job-values: |
    {{- include "barnabas.shellVariables" (dict
      "replicas" (int .Values.replicas)
      "installed_replicas" $installed.replicas
      "new_keys" (join " " $newKeys)
      "mount_paths" (join "\n" $mountPaths)
      "has_pod_annotations" (not (empty .Values.podAnnotations))
      "full_restart" (include "barnabas.fullRestart" .)
      "min_insync_replicas" (include "barnabas.newMinimum" .)
      "delete" (join "," (.Values.apply).delete)
    ) | trim | nindent 4 }}
  admin.json: '{"users": [{{ include "barnabas.administrator" . }}]}'
  {{- with (include "barnabas.apply" . | fromJson).file }}
  apply.json: {{ toPrettyJson . | toJson }}
  {{- end }}
  {{- include "barnabas.nodeFiles" . | nindent 2 }}
  {{- include "barnabas.scripts" (.Files.Glob "scripts/jobs/*") | trim | nindent 2 }}
