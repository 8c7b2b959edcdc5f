{{- $name := include "barnabas.name" . }}
{{- $ports := include "barnabas.brokerPorts" . | fromJson }}
# Clients use this service as their bootstrap server.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ include "barnabas.labels" . }}
spec:
  selector: {{ include "barnabas.selector" . }}
  ports:
    {{- range $port, $number := $ports }}
    - { name: {{ $port }}, port: {{ $number }} }
    {{- end }}
---
# This service gives each pod a host name. Controllers need these names before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{ include "barnabas.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "barnabas.selector" . }}
  ports:
    {{- range $port, $number := $ports }}
    - { name: {{ $port }}, port: {{ $number }} }
    {{- end }}
    - { name: controller, port: 9093 }
    {{- with include "barnabas.metricsPort" . }}
    - { name: metrics, port: {{ . }} }
    {{- end }}
---
# This name resolves while any pod is ready and not being deleted. So a stopping pod can tell a restart from the end of
# the whole cluster, without access to the Kubernetes API.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-ready
  labels: {{ include "barnabas.labels" . }}
spec:
  clusterIP: None
  selector: {{ include "barnabas.selector" . }}
  ports:
    - { name: clients, port: {{ $ports.clients }} }
{{- range include "barnabas.httpServices" . | fromJson }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ .name }}
  labels: {{ include "barnabas.labels" $ }}
  annotations: {{ .values.serviceAnnotations | default dict | toJson }}
spec:
  selector: {{ include "barnabas.selector" $ }}
  {{- if eq .name "console" }}
  # A browser's session is in the memory of one node.
  sessionAffinity: ClientIP
  {{- end }}
  ports:
    - { name: {{ include "barnabas.scheme" $ }}, port: {{ .port }}, targetPort: {{ .name }} }
{{- end }}
