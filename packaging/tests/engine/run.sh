# run.sh TEST: runs a test that starts a container engine. The test gets its own namespaces, and new cgroups below the
# caller's, so the machine's limits still apply. It cannot reach the caller's Docker daemon or Kubernetes cluster.
set -euo pipefail
[ -d /sys/fs/cgroup/memory ] || { echo "The tests with Docker and Kubernetes need cgroup v1." >&2; exit 2; }

cgroups=()
remove_cgroups() {
    # The kernel needs a moment to release the cgroups of killed processes.
    for cgroup in "${cgroups[@]}"; do
        for _ in {1..30}; do
            find "$cgroup" -depth -type d -delete 2>/dev/null && break
            sleep 1
        done
    done
}
trap remove_cgroups EXIT

while IFS=: read -r _ controller path; do
    controller=${controller#name=}
    parent=/sys/fs/cgroup/${controller:-unified}${path%/}
    cgroup=$parent/barnabas-$$
    mkdir "$cgroup"
    cgroups+=("$cgroup")
    if [ "$controller" = cpuset ]; then
        cp "$parent"/cpuset.{cpus,mems} "$cgroup"
    fi
done </proc/self/cgroup

(
    for cgroup in "${cgroups[@]}"; do
        echo $BASHPID >"$cgroup/cgroup.procs"
    done
    unset "${!DOCKER_@}" "${!COMPOSE_@}" "${!HELM_@}" "${!TESTCONTAINERS_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
    CGROUPS=${cgroups[*]} exec unshare --net --uts --ipc --cgroup --pid --mount-proc --kill-child bash "$1"
)
