cluster:
  config:
    group.consumer.min.session.timeout.ms: 10s
    log.retention.ms: 10d
topics:
  - name: "007"
    partitions: 1
    replication-factor: 1
    config: {}
  - name: orders
    partitions: 2
    replication-factor: 1
    config:
      cleanup.policy: compact,delete
      max.compaction.lag.ms: "9223372036854775807"
      min.cleanable.dirty.ratio: 0.25
      retention.bytes: 1GiB
      retention.ms: forever
groups:
  - name: "no"
    config:
      consumer.session.timeout.ms: 20s
users:
  - name: admin
  - name: billing
acls:
  - deny: User:*
    topic: '*'
    host: 10.0.0.0/8
    operation: [all]
  - allow: User:billing
    topic: ord
    prefixed: true
    operation: [read, write]
  - allow: User:billing
    cluster: true
    operation: [describe]
quotas:
  - ip: <default>
    connection-creation-rate: 1000
  - user: billing
    client-id: a/b
    producer-byte-rate: 10MiB
    request-percentage: 12.5
