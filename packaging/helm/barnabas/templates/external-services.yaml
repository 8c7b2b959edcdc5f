{{- /* One service for each broker, and one with the number -1 for the clients' first connection. */}}
{{- $name := include "barnabas.name" . }}
{{- $external := .Values.external | default dict }}
{{- if $external.type }}
{{- range $id := untilStep -1 (int .Values.replicas) 1 }}
{{- $isBroker := ge $id 0 }}
{{- $selector := include "barnabas.selector" $ | fromJson }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-ext{{ if $isBroker }}-{{ $id }}{{ end }}
  labels: {{ include "barnabas.labels" $ }}
  annotations: {{ $external.annotations | default dict | toJson | replace "{id}" ($isBroker | ternary (toString $id) "bootstrap") }}
spec:
  type: {{ $external.type }}
  {{- if $isBroker }}
  {{- $_ := set $selector "statefulset.kubernetes.io/pod-name" (printf "%s-%d" $name $id) }}
  # A stopping broker serves its clients until it has handed its partitions over.
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{ toJson $selector }}
  {{- /* A broker's certificate has the address of its own Kubernetes node, but not those of the others. */}}
  {{- $usesNodeAddress := and (eq $external.type "NodePort") (not $external.host) }}
  externalTrafficPolicy: {{ $external.trafficPolicy | default ($usesNodeAddress | ternary "Local" "Cluster") }}
  {{- if $external.withoutNodePorts }}
  allocateLoadBalancerNodePorts: false
  {{- end }}
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  ports:
    - name: external
      port: 9094
      targetPort: external
      {{- with $external.firstNodePort }}
      nodePort: {{ add . 1 $id }}
      {{- end }}
{{- end }}
{{- end }}
