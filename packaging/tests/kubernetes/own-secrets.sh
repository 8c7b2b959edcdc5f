# The user brings the certificate and the passwords, then a load balancer, and then all security settings.
new_key=(-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90)
openssl req "${new_key[@]}" -subj /CN=company -keyout ca.key -out ca.crt 2>openssl.log

# issue SUBJECT NAMES: writes the secret, as cert-manager does.
issue() {
    openssl req "${new_key[@]}" -subj "/CN=$1" -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt \
        -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth -addext "subjectAltName=$2" 2>openssl.log
    kubectl create secret generic company --from-file={tls.key,tls.crt,ca.crt} --dry-run=client --output yaml | kubectl apply --filename -
}

password='a "b" $(c) \d&e,f=ü'
kubectl create secret generic login --from-literal "password=$password"
single=(--set replicas=1,controllers=1)
values=("${single[@]}" --set=security.{enabled=true,tls.secretName=company,{admin,node}PasswordSecret=login}
    --set 'config.barnabas\.metrics\.security=CLIENTS,schemaRegistry.enabled=true')
issue first "DNS:barnabas.$services"
refuses "the certificate needs the names" install_chart "${values[@]}"
uninstall
names="DNS:barnabas.$services,DNS:barnabas-registry.$services,DNS:*.barnabas-nodes.$services"
issue first "$names"
install_chart "${values[@]}"
client_file admin "$password"
as admin topics create orders
seq 100 | tee acknowledged | as admin produce orders --raw
kubectl exec barnabas-0 -- barnabas schemas list
refuses 401 curl --fail --cacert ca.crt "https://barnabas-0.barnabas-nodes.$services:9464/metrics"

issue renewed "$names"
soon prints renewed openssl s_client -connect "$server" </dev/null
[ "$(field pod/barnabas-0 '.status.containerStatuses[0].restartCount')" = 0 ]
uninstall

# The test plays the cloud's controller, and kube-proxy then serves the addresses.
install_chart "${single[@]}" --set security.enabled=true,external.type=LoadBalancer &
installation=$!
soon prints "has no load balancer yet" kubectl logs barnabas-0 --container prepare
ip route replace 198.18.4.0/24 dev host
for balancer in ext=198.18.4.1 ext-0=198.18.4.2; do
    kubectl patch service "barnabas-${balancer%=*}" --subresource status --patch "status: {loadBalancer: {ingress: [{ip: ${balancer#*=}}]}}"
done
wait $installation
secret barnabas-ca ca.crt >ca.crt
client_file admin "$(secret barnabas-admin password)"
server=198.18.4.1:9094 check_records admin
server=198.18.4.1:9094 prints 198.18.4.2:9094 as admin broker list
uninstall

kubectl create secret generic listeners --from-literal KAFKA_LISTENERS=SASL_PLAINTEXT://:9092,CONTROLLER://:9093
cat >values.yaml <<'END'
envFrom: [{ secretRef: { name: listeners } }]
config:
  listener.security.protocol.map: SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
  inter.broker.listener.name: SASL_PLAINTEXT
  sasl.enabled.mechanisms: PLAIN
  sasl.mechanism.inter.broker.protocol: PLAIN
  listener.name.sasl_plaintext.plain.sasl.jaas.config: |
    org.apache.kafka.common.security.plain.PlainLoginModule required
    username="node" password="secret" user_node="secret";
  barnabas.metrics.listener: ""
END
install_chart "${single[@]}" --values values.yaml
soon prints orders kcat -L -b "$server" -X{security.protocol=SASL_PLAINTEXT,sasl.{mechanism=PLAIN,username=node,password=secret}}
refuses "Failed to acquire metadata" kcat -L -b "$server"
upgrade_fails "could bypass your own security settings" --set connect.enabled=true
