# Stops the node. Its data and its user stay.
[ ! -d /run/systemd/system ] || systemctl disable --now barnabas || true
