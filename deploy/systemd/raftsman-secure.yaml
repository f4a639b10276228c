# /etc/raftsman/raftsman.yaml of a secured cluster with embedded etcd, the same on all machines.
# A new node also needs seeds and a join secret, here or in /etc/default/raftsman. See
# docs/operations/install.md.
#seeds: [vm1:8080, vm2:8080, vm3:8080]
#join-secret-file: /etc/raftsman/join-secret

data-dir: /var/lib/raftsman

# TLS, logins and ACLs on every port.
secure: true

# auto is the host's first non-loopback address. On a host with several networks, put the right
# address in the place of 0.0.0.0 and of auto.
kafka-addr: 0.0.0.0:9092
kafka-advertise: auto
peer-addr: 0.0.0.0:7070
peer-advertise: auto
http-addr: 0.0.0.0:8080
http-advertise: auto

# Further names by which clients reach this node, such as a load balancer's.
#tls-hosts: [kafka.example.com]

# Certificates of your own CA, in place of the built-in CA and the join secret.
#tls-cert: /etc/raftsman/node.pem
#tls-key: /etc/raftsman/node.key
#tls-ca: /etc/raftsman/ca.pem

# The audit log is /var/lib/raftsman/audit.log. This sends it to the journal instead.
#audit-log: "-"

# Tiered storage, the same on all nodes. Put AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY into
# /etc/default/raftsman, with mode 0600. A shared directory needs ReadWritePaths= instead.
#tiered-storage: s3://BUCKET/PREFIX

# Credentials for the sources of mirrors, the same on all nodes. Create the directory with
# install -d -m 0750 -g raftsman /etc/raftsman/mirrors
#mirror-credentials-dir: /etc/raftsman/mirrors

log-level: info
