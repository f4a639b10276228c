replicas: 5
image: {tag: 20260101, pullSecrets: [registry]}
storage: {size: 1Ti, className: fast}
racks: {enabled: true}
nodeSelector: {pool: storage}
tolerations: [{key: storage, operator: Exists}]
config:
  segment-bytes: 134217728
  auto-create-topics: false
  trace-sample: 0.5
  http-allowed-hosts: [a.example.com, b.example.com]
patches:
  statefulSet:
    spec:
      minReadySeconds: 0
      template:
        spec:
          containers:
            - name: raftsman
              env: [{name: TZ, value: UTC}]
