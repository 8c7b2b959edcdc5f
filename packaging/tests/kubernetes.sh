# Installs and upgrades the chart on a real Kubernetes. $OLD_CHART is the chart of the last release.
# The scenarios mostly wait for pods, so several run at a time, each in a namespace and a folder of its name.
source "$(dirname "$0")/engine/kubernetes.sh"
source "$tests/kubernetes/steps.sh"

docker cp "$(docker create "$IMAGE"):/opt/kafka/bin/barnabas" /usr/local/bin/barnabas
kubectl label node host topology.kubernetes.io/zone=east-1 >/dev/null

for name in growing secured; do
    scenario $name
done &
others=$!
scenario own-secrets &
scenario upgrade
wait $!
wait $others
