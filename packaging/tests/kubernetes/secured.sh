# One switch secures all ports, and the generated secrets outlive upgrades and the release.
values=$tests/kubernetes/secured.yaml
kubectl create secret generic guest --from-literal password=first --from-literal file=/etc/hosts
timed "the installation" install_chart --values "$values"
secret barnabas-ca ca.crt >ca.crt
admin=admin:$(secret barnabas-admin password)
client_file admin "${admin#*:}"
client_file shop "$(secret barnabas-user-shop password)"
client_file guest first

prints retention.ms=604800000 kubectl exec barnabas-0 -- barnabas topics describe orders
prints 4711 kubectl exec barnabas-0 -- id -u
refuses "No such file" kubectl exec barnabas-0 -- ls /mnt/chart/ca-key
refuses "No such file" kubectl exec barnabas-0 -- ls /var/run/secrets
soon prints localhost as admin consume lines
refuses uthoriz as guest produce orders --raw --value denied
for address in "barnabas-0.barnabas-nodes.$services":{9091,9092,9093} "$HOST_ADDRESS:30010"; do
    nc -z "${address%:*}" "${address#*:}"
    for protocol in PLAINTEXT SSL; do
        refuses "Failed to acquire metadata" kcat -L -m 2 -b "$address" -X security.protocol=$protocol -X ssl.ca.location=ca.crt
    done
done
while read -r url text; do
    refuses 401 curl --fail --silent --show-error --cacert ca.crt "$url"
    soon prints "$text" curl --fail --cacert ca.crt --user "$admin" "$url"
done <<END
https://barnabas-console.$services:8080/topics orders
https://barnabas-registry.$services:8081/subjects names-value
https://barnabas-connect.$services:8083/connectors lines
END
refuses 403 curl --fail --cacert ca.crt --user guest:first -X DELETE "https://barnabas-connect.$services:8083/connectors/lines"

# From here on, clients use the node ports, and verify the certificate for the machine's address.
server=$HOST_ADDRESS:30010
start_writer shop
kubectl patch secret guest --patch '{"stringData": {"password": "second"}}'
timed "a rolling upgrade" upgrade --set 'config.log\.retention\.hours=24'
stop_writer "a rolling upgrade"
refuses uthenticat as guest topics list
client_file guest second
as guest topics list

upgrade_fails "running nodes have another CA or password" --set security.nodePasswordSecret=guest
upgrade_fails "issuerRef cannot change" --set security.tls.issuerRef.name=other,external.host=kafka.example.com
upgrade_fails "security.enabled sets listeners" --set config.listeners=PLAINTEXT://:9092

# sync_job NAME ARGUMENT...: starts a hook as Argo CD does, rendered without a look at the cluster.
sync_job() {
    kubectl delete "job/barnabas-$1" configmap/barnabas-jobs --ignore-not-found --cascade=foreground
    helm template barnabas "$chart" --set "$new_image" --show-only="templates/jobs/"{files,"$1"}.yaml "${@:2}" | kubectl apply --filename -
}
sync_job check
soon prints "security.enabled cannot change" kubectl logs job/barnabas-check
for job in secrets check scaling; do
    sync_job $job --values "$values"
    kubectl wait --for condition=Complete job/barnabas-$job --timeout 2m
done

kubectl scale statefulset barnabas --replicas 0
timed "scaling to 0" kubectl wait --for delete pod --selector tier=data --timeout 150s
uninstall
# The volumes do not depend on the nodes' password.
kubectl delete secret barnabas-node
install_chart --values "$values"
soon check_records shop
as admin topics list
