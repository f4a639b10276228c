# /etc/raftsman/raftsman.yaml of a secured cluster with embedded etcd, the same on all machines.
# A node's first start also needs, in /etc/default/raftsman,
#   on the first machine:  RAFTSMAN_BOOTSTRAP=true
#   on the others:         RAFTSMAN_JOIN=FIRST_MACHINE:8080 and RAFTSMAN_JOIN_TOKEN=TOKEN
# Remove them afterwards. See docs/operations/install.md.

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

# Certificates of your own CA, in place of the built-in CA and join tokens.
#tls-cert: /etc/raftsman/node.pem
#tls-key: /etc/raftsman/node.key
#tls-ca: /etc/raftsman/ca.pem

# The audit log is /var/lib/raftsman/audit.log. This sends it to the journal instead.
#audit-log: "-"

log-level: info
