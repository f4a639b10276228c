antiAffinity: preferred
etcd: {endpoints: ["http://etcd:2379"], insecure: true}
apply:
  topics: [{name: orders}]
acceptLoss: true
