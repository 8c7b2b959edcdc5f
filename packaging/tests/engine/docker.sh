# Starts a private Docker daemon that has the image, as $IMAGE.
source "$(dirname "${BASH_SOURCE[0]}")/host.sh"

# Only Kubernetes uses the CRI plugin. Root may lack the capability to lower an OOM score.
cat >"$engine/containerd.toml" <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$engine/cni" }
END
daemon containerd --config "$engine/containerd.toml"
started containerd test -S /run/containerd/containerd.sock
daemon dockerd --host "$DOCKER_HOST" --containerd /run/containerd/containerd.sock \
    --bip 198.18.2.1/24 --default-address-pool base=198.19.0.0/16,size=24
started dockerd docker info
docker load --quiet --input "$PACKAGES/barnabas-$VERSION-image.tar" >/dev/null
