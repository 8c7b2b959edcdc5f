x-week: &week {retention.ms: 7d, cleanup.policy: delete}
topics:
  - name: orders
    partitions: 3
    replicationFactor: 1
    config:
      <<: *week
      cleanup.policy: [compact, delete]
      min.cleanable.dirty.ratio: 0.50
  - name: 007
users:
  - name: shop
    password: {env: SHOP_PASSWORD}
quotas:
  - {user: shop, config: {producer_byte_rate: 1MiB}}
  - {user: "<default>", clientId: no, config: {request_percentage: 12.5}}
acls:
  - {principal: "User:shop", topic: orders, operations: [Read, Write]}
  - {principal: "User:shop", group: shop-, patternType: prefixed, operations: Read}
  - {principal: "User:CN=José,O=b", cluster: true, operations: [AlterConfigs], permission: deny, host: 10.0.0.1}
schemas:
  - subject: orders-value
    compatibility: FULL
    schema: |
      {"type": "record", "name": "Order", "fields": [{"name": "size", "type": "Size"}]}
    format: avro
    references:
      - {name: Size, subject: size, version: 1}
  - subject: size
    format: avro
    schema: '{"type": "enum", "name": "Size", "symbols": ["S", "L"]}'
connectors:
  - name: archive
    config:
      connector.class: FileStreamSink
      topics: orders
      file: orders.txt
      consumer.override.ssl.key.password: {env: SHOP_PASSWORD}
...
