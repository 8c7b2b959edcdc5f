{{- with ((.Values.security).tls).issuerRef }}
{{- $hosts := print "*." (include "barnabas.domain" $) " " (include "barnabas.certificateHosts" $) | splitList " " }}
{{- with ($.Values.external).host }}
{{- range $id := until (int $.Values.replicas) }}
{{- $hosts = append $hosts (replace "{id}" (toString $id) $.Values.external.host) }}
{{- end }}
{{- end }}
{{- $names := list }}
{{- $addresses := list }}
{{- range uniq $hosts }}
{{- if regexMatch "^[0-9.]+$|:" . }}
{{- $addresses = append $addresses . }}
{{- else }}
{{- $names = append $names . }}
{{- end }}
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "barnabas.name" $ }}
  labels: {{ include "barnabas.labels" $ }}
spec:
  secretName: {{ (include "barnabas.secrets" $ | fromJson).tls | quote }}
  issuerRef: {{ toJson . }}
  commonName: {{ include "barnabas.name" $ }}
  dnsNames: {{ toJson $names }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  privateKey: { algorithm: ECDSA, size: 256 }
  usages: [digital signature, server auth]
{{- end }}
