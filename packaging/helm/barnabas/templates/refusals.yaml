{{- /* Values that contradict each other or the installed release. scripts/jobs/check judges the nodes' settings. */}}
{{- $name := include "barnabas.name" . }}
{{- $installed := include "barnabas.installed" . | fromJson }}
{{- $state := $installed.state }}
{{- $security := .Values.security | default dict }}
{{- $external := .Values.external | default dict }}

{{- if eq (toString .Values.enabled) "false" }}
{{- fail (printf "enabled=false needs `condition: %s.enabled` where a chart lists this one as a dependency" .Chart.Name) }}
{{- end }}
{{- /* Under another name, an empty cluster would replace the installed one. */}}
{{- if and .Release.IsUpgrade (not $state) }}
{{- range (lookup "v1" "ConfigMap" .Release.Namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- $isOfRelease := and (hasPrefix "barnabas" (get $labels "app.kubernetes.io/name")) (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) }}
{{- if and $isOfRelease (.data).controllers (eq (.data.chart | default $.Chart.Name) $.Chart.Name) }}
{{- if not (hasSuffix "-state" .metadata.name) }}
{{- fail "The installed chart is older than 0.4.0. Upgrade to the chart of 0.5.0 first" }}
{{- end }}
{{- fail (printf "fullnameOverride cannot change after the installation, because the volumes have that name: set it to %s" (trimSuffix "-state" .metadata.name)) }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.image.digest }}
{{- $oldTag := regexFind (print ":[^:/]+@" . "$") (toString $installed.image) | trimSuffix (print "@" .) | trimPrefix ":" }}
{{- if and $oldTag $.Values.image.tag (ne $oldTag $.Values.image.tag) }}
{{- fail (printf "image.digest still selects the image of the tag %s. Set the digest of the new tag, or remove one of the two" $oldTag) }}
{{- end }}
{{- end }}

{{- if gt (int .Values.controllers) (int .Values.replicas) }}
{{- fail "controllers is greater than replicas. For a single node: --set replicas=1,controllers=1" }}
{{- end }}
{{- if and $state.controllers (ne (int $state.controllers) (int .Values.controllers)) }}
{{- fail (printf "controllers cannot change after the installation: set it to %s" $state.controllers) }}
{{- end }}
{{- if and $installed.isRunning $state.clusterId (ne (toString $state.clusterId) (include "barnabas.clusterId" .)) }}
{{- fail (printf "clusterId cannot change after the installation: set it to %s" $state.clusterId) }}
{{- end }}
{{- if and (not $installed.isRunning) (gt (int $state.replicas) (int .Values.replicas)) (include "barnabas.removesBrokers" .) }}
{{- fail (printf "Stopped brokers cannot hand over their replicas. Upgrade with replicas=%s first, and then lower it" $state.replicas) }}
{{- end }}
{{- /* Kubernetes stores 1024Mi as 1Gi, so the earlier value counts too. */}}
{{- if and $installed.size $state.size (not (has .Values.storage.size (list $installed.size $state.size))) }}
{{- fail (printf "A StatefulSet cannot change storage.size from %s. Enlarge each claim, run `kubectl -n %s delete statefulset %s --cascade=orphan`, which keeps the pods, and repeat the upgrade" $state.size .Release.Namespace $name) }}
{{- end }}

{{- if and $installed.isRunning (ne (empty $state.secured) (not $security.enabled)) }}
{{- fail (print "security.enabled cannot change while nodes run. " (include "barnabas.fullRestart" .)) }}
{{- end }}
{{- if and $installed.isRunning (include "barnabas.issuer" .) (ne (include "barnabas.issuer" .) (toString $state.issuer)) }}
{{- fail (print "security.tls.issuerRef cannot change while nodes run. " (include "barnabas.fullRestart" .)) }}
{{- end }}
{{- if and (not $security.enabled) (or $security.adminPasswordSecret $security.nodePasswordSecret (values ($security.tls | default dict) | compact)) }}
{{- fail "The values under security need security.enabled=true" }}
{{- end }}
{{- if and $security.enabled (.Values.maintenance).commandConfig }}
{{- fail "Remove maintenance.commandConfig: with security.enabled, the chart has its own credentials" }}
{{- end }}

{{- $protocols := include "barnabas.setting" (list . "listener.security.protocol.map") | nospace | splitList "," }}
{{- $clientAuth := include "barnabas.setting" (list . "listener.name.external.ssl.client.auth") | default (include "barnabas.setting" (list . "ssl.client.auth")) }}
{{- $hasOwnLogin := or (has "EXTERNAL:SASL_SSL" $protocols) (has "EXTERNAL:SASL_PLAINTEXT" $protocols) (and (has "EXTERNAL:SSL" $protocols) (eq $clientAuth "required")) }}
{{- if and $external.type (not (or $security.enabled $external.allowAnonymous $hasOwnLogin)) }}
{{- fail "external.type would open the cluster to everybody who can reach it. Set security.enabled=true, or external.allowAnonymous=true" }}
{{- end }}
{{- if and $external.type $security.enabled (not $external.host) (not (include "barnabas.generatesCertificates" .)) }}
{{- fail "Set external.host to a name for your certificate, such as kafka-{id}.example.com" }}
{{- end }}
{{- $isBalanced := eq (toString $external.type) "LoadBalancer" }}
{{- if and $isBalanced $external.host (gt (int .Values.replicas) 1) (not (contains "{id}" (toString $external.host))) }}
{{- fail "Each broker has its own load balancer, so external.host needs {id}, as in kafka-{id}.example.com" }}
{{- end }}
{{- if and $security.enabled $external.type (not $isBalanced) (not $external.host) (eq (toString $external.trafficPolicy) "Cluster") }}
{{- fail "external.trafficPolicy=Cluster needs external.host, because a broker's certificate has only the address of its own machine" }}
{{- end }}
{{- if and $external.withoutNodePorts $external.type (or (not $isBalanced) $external.firstNodePort) }}
{{- fail "external.withoutNodePorts needs external.type=LoadBalancer, and no firstNodePort" }}
{{- end }}
{{- if and $external.sourceRanges $external.type (not $isBalanced) }}
{{- fail "external.sourceRanges needs external.type=LoadBalancer. Protect node ports with a firewall" }}
{{- end }}

{{- $ingress := (.Values.console).ingress | default dict }}
{{- if and $ingress.enabled (not (and .Values.console.enabled $ingress.host)) }}
{{- fail "console.ingress.enabled needs console.enabled=true and console.ingress.host" }}
{{- end }}
{{- if and $ingress.enabled (not (or $security.enabled $ingress.allowAnonymous)) }}
{{- fail "console.ingress.enabled would open the cluster to everybody who can reach it. Set security.enabled=true, or console.ingress.allowAnonymous=true" }}
{{- end }}

{{- $rackLabel := include "barnabas.rackLabel" . }}
{{- if and $rackLabel $installed.isRunning (ne $rackLabel (toString $state.rackLabel)) }}
{{- $isKnown := false }}
{{- range (lookup "v1" "Node" "" "").items }}
{{- $isKnown = or $isKnown (hasKey .metadata.labels $rackLabel) }}
{{- end }}
{{- if not $isKnown }}
{{- fail (printf "No Kubernetes node has the label %s. Add it, or correct racks.nodeLabel" $rackLabel) }}
{{- end }}
{{- end }}

{{- if not (.Values.maintenance).commandConfig }}
{{- range $list, $switch := dict "users" "security" "acls" "security" "schemas" "schemaRegistry" "connectors" "connect" }}
{{- if and (get ($.Values.apply | default dict) $list) (not (index $.Values $switch).enabled) }}
{{- fail (printf "apply.%s needs %s.enabled=true, or your own settings with maintenance.commandConfig" $list $switch) }}
{{- end }}
{{- end }}
{{- end }}
