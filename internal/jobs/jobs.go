package jobs

import "time"

const (
	checkDisk = "check the disk, its free space and the permissions in the data directory; the node retries"
	checkRest = "resolve the other findings, and check the node's log; the node retries"
	checkEtcd = "check etcd: etcdctl endpoint status; the node retries"

	slow  = 30 * time.Second // the grace of jobs that wait for others in normal operation
	brief = 15 * time.Second // the expiry of jobs that retry within seconds
)

// Jobs on replicas.
var (
	Retention      = &Job{what: "retention and other maintenance of partitions are not committed", remedy: checkRest, expiry: brief}
	Deletions      = &Job{what: "retention, compaction and the expiry of offsets are paused", remedy: "correct that cause, or stop the node so that others lead; until then the disks fill"}
	Compaction     = &Job{what: "compaction fails", remedy: checkDisk}
	Snapshot       = &Job{what: "snapshots fail, so the write-ahead log grows", remedy: checkDisk, expiry: brief}
	Scrub          = &Job{what: "scrubbing is stuck", remedy: "check the disk and the kernel log (dmesg)"}
	Repair         = &Job{what: "a corrupt segment is not repaired", remedy: "bring back a node that has an intact copy, or restore a backup"}
	Replica        = &Job{what: "a replica cannot be opened or removed", remedy: checkDisk, expiry: brief}
	Membership     = &Job{what: "a raft group cannot change its replicas", remedy: checkRest, grace: slow, expiry: brief}
	Cleanup        = &Job{what: "the files of deleted or moved partitions are not cleaned up", remedy: checkDisk}
	SegmentRemoval = &Job{what: "obsolete segments stay on the disk", remedy: checkDisk}
	Coordinator    = &Job{what: "a coordinator cannot load its groups or transactions", remedy: checkRest}
	GroupSize      = &Job{what: "a group is too large to store", remedy: "raise max.message.bytes of __consumer_offsets, or reduce the group's members or partitions", expiry: slow}
	Markers        = &Job{what: "a transaction cannot end", remedy: checkRest}
)

// Jobs of the node and the cluster.
var (
	Loops        = &Job{what: "an internal loop is stuck", remedy: "save the node's log, and restart the node"}
	Controller   = &Job{what: "the controller cannot carry out its decisions", remedy: checkEtcd}
	StateFile    = &Job{what: "state that a restart needs cannot be saved", remedy: checkDisk}
	EtcdAlarm    = &Job{what: "etcd refuses changes because of an alarm", remedy: "for NOSPACE, compact and defragment etcd or raise its quota; for CORRUPT, replace that member; then run: etcdctl alarm disarm", grace: time.Second}
	EtcdMembers  = &Job{what: "the members of the embedded etcd cannot be maintained", remedy: checkRest, grace: time.Minute}
	EtcdCert     = &Job{what: "the client certificate for etcd has expired, so the next connection will fail", remedy: "replace the files of --etcd-cert and --etcd-key; the node needs no restart"}
	FeatureLevel = &Job{what: "the cluster's feature level is too high for the binary", remedy: "upgrade the node before you restart it"}
	Certificate  = &Job{what: "the node's certificate cannot be kept current", remedy: "check that etcd and a node with the CA's key are up: raftsman security status", grace: slow}
	Enforcement  = &Job{what: "the enforcement of security cannot be recorded", remedy: checkEtcd, grace: slow}
	DenyFile     = &Job{what: "the deny file cannot be read, so its previous content applies", remedy: "correct the file"}
	TokenKeys    = &Job{what: "the token issuer's keys cannot be fetched, so the known ones apply", remedy: "check --oauth-jwks-url and --oauth-ca", grace: slow}
	Budget       = &Job{what: "requests are refused for lack of memory", remedy: "raise that budget, or give the node more memory", expiry: brief}
	Connections  = &Job{what: "new connections are refused", remedy: "look for clients that leak connections, or raise the limits of connections and open files", expiry: brief}
)

// Modes and failures that do not degrade the cluster.
var (
	Blocked        = &Job{what: "the controller is holding back a change", remedy: "see the other findings; it continues when that cause ends", harmless: true}
	EtcdLookup     = &Job{what: "etcd cannot be looked up in DNS, so the last known endpoints apply", remedy: "check the SRV records before etcd moves", harmless: true}
	EtcdAddress    = &Job{what: "no etcd member can start, because its address is taken", remedy: "nothing, if nodes share a machine; decommission a lost node that had the address; otherwise free the address, or set --etcd-client-port and --etcd-peer-port", harmless: true}
	Discovery      = &Job{what: "nodes that use --discover get no response", remedy: "check the multicast route, or add nodes with --join", harmless: true, expiry: brief}
	Traces         = &Job{what: "traces are dropped", remedy: "check the collector at --trace-endpoint", harmless: true, expiry: 5 * time.Minute}
	Reload         = &Job{what: "changed settings are not in effect", remedy: "correct them and reload again, or restart the node", harmless: true}
	Secret         = &Job{what: "a secret cannot be read, so nobody gets a certificate with it", remedy: "correct the file before nodes or gateways join", harmless: true}
	Safeguard      = &Job{what: "a safeguard is off", remedy: "nothing, if that is intended", harmless: true}
	WALSize        = &Job{what: "the write-ahead log exceeds its size limit", remedy: "if this lasts, raise --wal-size-limit", harmless: true, expiry: brief}
	Leftovers      = &Job{what: "files that are no longer needed stay on the disk", remedy: checkDisk, harmless: true}
	StoreSetup     = &Job{what: "tiered storage cannot be set up, so no topic can use it yet", remedy: "check --tiered-storage, the permission to write to it, and etcd; the controller retries", harmless: true}
	UnknownReplica = &Job{what: "a replica is kept although its topic or shard is not in etcd", remedy: "see the node's log, which names its directory", harmless: true}
	SkippedRecords = &Job{what: "a coordinator has skipped unreadable records", remedy: "check the offsets of that group, or the state of that transaction", harmless: true}
)
