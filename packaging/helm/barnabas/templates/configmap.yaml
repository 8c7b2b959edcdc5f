apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "barnabas.configMap" . }}
  labels: {{ include "barnabas.labels" . }}
  annotations:
    # The old pods need theirs until the rolling restart has ended.
    argocd.argoproj.io/sync-options: PruneLast=true
data:
  {{- include "barnabas.nodeFiles" . | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "barnabas.name" . }}-state
  labels: {{ include "barnabas.labels" . }}
data:
  # This changes without a restart, which the other nodes cannot afford while one has lost its volume.
  formatEmptyVolumes: {{ quote .Values.formatEmptyVolumes }}
  # The next upgrade compares its values with these.
  controllers: {{ int .Values.controllers | quote }}
  clusterId: {{ include "barnabas.clusterId" . | quote }}
  size: {{ quote .Values.storage.size }}
  secured: {{ (.Values.security).enabled | default "" | quote }}
  rackLabel: {{ include "barnabas.rackLabel" . | quote }}
