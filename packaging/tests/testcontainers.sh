# Starts the image with the Kafka modules of Testcontainers, and writes and reads records at the address that they give.
source "$(dirname "$0")/engine/docker.sh"

# The reaper and the startup check would pull images.
export TESTCONTAINERS_RYUK_DISABLED=true TESTCONTAINERS_CHECKS_DISABLE=true
export TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1 TESTCONTAINERS_CONNECTION_MODE=docker_host
check=$tests/round-trip.sh
# For KRaft, two modules compare the tag with Confluent's versions.
kraft_image=localhost/barnabas:8.0.0
docker tag "$IMAGE" $kraft_image

echo "    Java"
java -XX:TieredStopAtLevel=1 -cp "$CACHE/java/libraries/*" "$CACHE/java/Start.java" "$IMAGE" "$check" &>java.log
echo "    Python"
PYTHONPATH=$CACHE/python/libraries python3 "$CACHE/python/start.py" "$IMAGE" $kraft_image "$check" &>python.log
echo "    Node.js"
node "$CACHE/node/start.mjs" "$IMAGE" $kraft_image "$check" &>node.log
echo "    Go"
"$CACHE/go/start" "$IMAGE" "$check" &>go.log
