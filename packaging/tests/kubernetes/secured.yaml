security: { enabled: true }
external: { type: NodePort, firstNodePort: 30010 }
racks: { enabled: true }
console: { enabled: true }
schemaRegistry: { enabled: true }
connect: { enabled: true }
podLabels: { tier: data }
podSecurityContext: { runAsUser: 4711, fsGroup: 4711 }
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{ matchExpressions: [{ key: topology.kubernetes.io/zone, operator: Exists }] }]
config:
  offsets.topic.num.partitions: 3
  transaction.state.log.num.partitions: 3
apply:
  topics: [{ name: orders, partitions: 3, config: { retention.ms: 604800000 } }, { name: lines }]
  users: [{ name: shop }, { name: guest, password: { secret: guest } }]
  acls: [{ principal: "User:shop", topic: orders, operations: [Read, Write, Describe] }]
  schemas: [{ subject: names-value, format: avro, schema: '"string"' }]
  connectors:
    - name: lines
      config: { connector.class: FileStreamSource, topic: lines, file: { secret: guest, key: file } }
  delete: [users]
