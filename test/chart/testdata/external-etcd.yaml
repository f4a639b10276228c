clusterName: orders
etcd:
  endpoints: ["https://etcd-0.etcd:2379", "https://etcd-1.etcd:2379"]
  caSecret: etcd
  clientCertSecret: etcd
  user: raftsman
  passwordSecret: etcd
