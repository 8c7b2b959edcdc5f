# Downloads the libraries of testcontainers.sh into $CACHE, because that test has no network.
set -euo pipefail
mkdir -p "$CACHE"
cp -R "$(dirname "$0")"/testcontainers/* "$CACHE"
cd "$CACHE"
rm -rf java/libraries
mvn --quiet --batch-mode --file java dependency:copy-dependencies -DoutputDirectory=libraries
python3 -m pip install --quiet --upgrade --target python/libraries --requirement python/requirements.txt
npm install --silent --ignore-scripts --prefix node
go build -C go -mod=mod -buildvcs=false -o start
