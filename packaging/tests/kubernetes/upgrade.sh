# A release of the last version is upgraded, survives bad values, and loses a volume, all while a client writes.
helm install barnabas "$OLD_CHART" --set "image.repository=${OLD_IMAGE%:*},image.tag=${OLD_IMAGE##*:}" --wait --timeout 10m \
    --set 'config.log\.retention\.ms=86400000,config.num\.partitons=2,config.advertised\.listeners=PLAINTEXT://localhost:9092'
soon as anonymous topics create orders --partitions 3 --if-not-exists
upgrade_fails "security.enabled cannot change" --set security.enabled=true
# The check also works with the old image.
upgrade_fails "Invalid value 7d" --set 'config.log\.retention\.hours=7d'

old_files=$(field pod/barnabas-0 '.spec.volumes[?(@.name=="config")].configMap.name')
start_writer anonymous
timed "the upgrade from the last release" upgrade --set "$new_image,commonLabels.team=shop"
stop_writer "the upgrade from the last release"
kubectl get configmap "$old_files"
prints "$IMAGE" field pod/barnabas-0 '.spec.containers[0].image'
prints retention.ms=86400000 as anonymous topics describe orders
prints "localhost:9092 in advertised.listeners has no effect" kubectl logs barnabas-0

start_writer anonymous
timed "a rolling upgrade" upgrade --set racks.enabled=true,external.type=NodePort,external.allowAnonymous=true
stop_writer "a rolling upgrade"
refuses NotFound kubectl get configmap "$old_files"
[ "$(as anonymous broker list | grep -c east-1)" = 3 ]
port=$(field service/barnabas-ext '.spec.ports[0].nodePort')
prints "broker 1 at $HOST_ADDRESS:$(field service/barnabas-ext-1 '.spec.ports[0].nodePort')" kcat -L -b "$HOST_ADDRESS:$port"
kcat -C -e -q -t orders -b "$HOST_ADDRESS:$port" | sort | cmp - <(sort consumed)

upgrade_fails "Invalid value 7d" --set 'config.log\.retention\.hours=7d'
upgrade_fails "did you mean log.retention.hours" --set 'config.log\.retention\.huors=7'
upgrade_fails "controllers cannot change" --set controllers=1
upgrade_fails "No Kubernetes node has the label" --set racks.nodeLabel=zoen

# The manual's steps for a lost volume restart no other pod.
start_writer anonymous
survivor=$(field pod/barnabas-2 .metadata.uid)
upgrade --set formatEmptyVolumes=false
# An upgrade with a file of values forgets that value, but the chart does not.
helm get values barnabas --output json | jq 'del(.formatEmptyVolumes)' >values.json
helm upgrade barnabas "$chart" --values values.json --wait --timeout 10m
prints "false 3" formatting
kubectl delete persistentvolumeclaim/data-barnabas-0 pod/barnabas-0
soon prints "is a volume missing" kubectl logs barnabas-0
helm upgrade barnabas "$chart" --reuse-values --set formatEmptyVolumes=true
kubectl delete persistentvolumeclaim/data-barnabas-0 pod/barnabas-0
soon is_ready barnabas-0
soon kubectl exec barnabas-1 -- barnabas cluster status
upgrade --set formatEmptyVolumes=false
stop_writer "replacing a volume"
[ "$(field pod/barnabas-2 .metadata.uid)" = "$survivor" ]
[ "$(as anonymous kafka-topics --describe --topic orders | grep -c 'Isr: .,.,.')" = 3 ]

# Without the check, a bad value stops one pod. Another container that restarts still has its old settings.
helm upgrade barnabas "$chart" --reuse-values --no-hooks --set 'config.log\.retention\.hours=7d'
soon prints "Invalid value 7d" kubectl logs barnabas-2
kubectl get configmap "$(field pod/barnabas-1 '.spec.volumes[?(@.name=="config")].configMap.name')"
kubectl exec barnabas-1 -- kill 1
soon prints 1 field pod/barnabas-1 '.status.containerStatuses[0].restartCount'
soon is_ready barnabas-1
soon check_records anonymous
