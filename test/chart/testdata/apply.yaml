apply:
  topics:
    - {name: orders, partitions: 6, config: {retention.ms: 2592000000}}
  users:
    - {name: billing, password-file: billing-login/password}
  acls:
    - {allow: "User:billing", topic: orders, operation: [read, write]}
