#!/bin/bash
# Handles the files that users mount for Bitnami's image. Without such files it does nothing.
shopt -s nullglob

# Settings and health checks name these files by their copies. The node also finds its own files without a copy.
mounted=("${KAFKA_MOUNTED_CONF_DIR:-/bitnami/kafka/config}"/*)
[ ${#mounted[@]} = 0 ] || cp -LRf "${mounted[@]}" /opt/bitnami/kafka/config

# Old versions of that image wrote this file, so KAFKA_OPTS often still names it.
jaas=/opt/bitnami/kafka/config/kafka_jaas.conf
if [[ $KAFKA_OPTS == *=/opt/bitnami/kafka/conf*/kafka_jaas.conf* && ! -e $jaas ]]; then
    echo "barnabas: warning: $jaas is not mounted, so only variables name the users" >&2
    touch $jaas
fi

scripts=(/docker-entrypoint-initdb.d/*.sh)
marker=/bitnami/kafka/.user_scripts_initialized
[ ${#scripts[@]} != 0 ] && [ ! -e $marker ] || exit 0
if [[ -n $KAFKA_PROCESS_ROLES || -z ${!KAFKA_CFG_*}$ALLOW_PLAINTEXT_LISTENER${mounted[*]} ]]; then
    echo "barnabas: warning: the scripts in /docker-entrypoint-initdb.d run only with the settings of Bitnami's image" >&2
    exit 0
fi
for script in "${scripts[@]}"; do
    bash "$script" && continue
    echo "barnabas: $script failed. It runs before the node starts: correct it, or remove its mount" >&2
    exit 1
done
touch $marker || echo "barnabas: warning: the scripts in /docker-entrypoint-initdb.d will run at each start" >&2
