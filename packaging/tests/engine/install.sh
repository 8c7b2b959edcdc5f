# install.sh FOLDER: downloads Docker and Kubernetes. Debian's packages are only unpacked, so no system daemon starts.
set -euo pipefail
mkdir -p "$1"
cd "$1"

apt-get update -q
apt-get download docker.io containerd runc containernetworking-plugins tini conntrack \
    iptables libip4tc2 libip6tc2 libxtables12 libnetfilter-conntrack3 libnfnetlink0 libnftnl11
for package in *.deb; do
    dpkg-deb --extract "$package" tools
    rm "$package"
done
micromamba create --yes --prefix "$PWD/conda" --channel conda-forge \
    kubernetes-{server,node,client}=1.34.3 kubernetes-helm=4 etcd coredns 'docker-compose=2.*'
