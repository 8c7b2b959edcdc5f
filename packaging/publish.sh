#!/usr/bin/env bash
# publish.sh VERSION REGISTRY: pushes REGISTRY/barnabas:VERSION for all architectures, and the chart to REGISTRY/charts.
# It takes the output of `cargo xtask package` from the folders amd64 and arm64, and puts the downloads into `release`.
set -euo pipefail
version=$1
# Registries refuse capital letters, which the name of a GitHub account can have.
registry=${2,,}
image=$registry/barnabas

mkdir release
manifest=$(buildah manifest create "$image:$version")
for architecture in amd64 arm64; do
    (cd $architecture && sha256sum --quiet --check SHA256SUMS)
    archive=release/barnabas-$version-image-$architecture.tar
    cp "$architecture/barnabas-$version-image.tar" "$archive"
    cp $architecture/*.{tar.gz,deb,rpm} release
    buildah manifest add "$manifest" "oci-archive:$archive"
done

# The published chart uses the published image by default.
tar -xf "amd64/barnabas-$version.tgz"
sed -i "s|^  repository: \"\"|  repository: $image|" barnabas/values.yaml
helm template barnabas | grep -F "$image:$version"
helm package barnabas --destination release
(cd release && sha256sum barnabas* >SHA256SUMS)

buildah manifest push --all --rm "$manifest" "docker://$image:$version"
helm push "release/barnabas-$version.tgz" "oci://$registry/charts"
