package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// StoreProblem is one way in which tiered storage fails on a node.
type StoreProblem struct {
	Why        string   `json:"why"`
	Detail     string   `json:"detail"`               // of the oldest failure; it names the object or the store
	Seconds    int64    `json:"seconds"`              // since that began
	Partitions []string `json:"partitions,omitempty"` // topic/partition
	More       int      `json:"more,omitempty"`       // partitions that are not listed
	Peer       int32    `json:"peer,omitempty"`       // the node at fault, if it is not the reporting one
}

// Values of StoreProblem.Why. The first four are those of tiering.Operation.
const (
	StoreUpload  = "upload"
	StoreRead    = "read"
	StoreDelete  = "delete"
	StoreEvict   = "evict"
	StoreLost    = "lost"
	StoreHanging = "hanging"

	StoreUnreachable = "unreachable"
	StoreApart       = "apart"
	StoreLimited     = "limited"
)

// storeKinds say how each StoreProblem.Why is reported. what takes the nodes.
var storeKinds = []struct {
	why, kind string
	severity  Severity
	what, do  string
}{
	{StoreLost, "tiered-object-corrupt", Broken, "%s found a missing or corrupt object in tiered storage",
		"run raftsman cluster verify for the objects and their offsets; restore them from a version or copy of the store, or run the raftsman topic trim that it prints, which destroys these and all earlier records of the partition"},
	{StoreRead, "tiered-reads-failing", Broken, "%s cannot read from tiered storage",
		"check the store, the network to it and the permission to read; consumers of older records retry and keep their offsets"},
	{StoreUpload, "tiered-uploads-failing", Degraded, "%s cannot upload to tiered storage",
		"check the store, its free space and the permission to write; until uploads resume, records stay on the nodes and their disks fill"},
	{StoreDelete, "tiered-deletes-failing", Degraded, "%s cannot delete from tiered storage",
		"check the store, its object locks and the permission to delete; until deletions resume, expired records stay in the store"},
	{StoreEvict, "tiered-evictions-failing", Degraded, "%s cannot confirm that tiered storage has the uploaded segments",
		"check that the store exists, the network to it and the permission to read; from feature level 7 the leader uploads lost objects again, " +
			"and below it you must restore them from a version or copy of the store; until then, the records stay readable on the nodes and their disks fill"},
	{StoreHanging, "tiered-store-hanging", Degraded, "a request of %s to tiered storage makes no progress",
		"check the store and the network to it, or the directory's mount; until uploads resume, records stay on the nodes and their disks fill"},
	{StoreUnreachable, "tiered-store-unreachable", Degraded, "%s cannot reach tiered storage",
		"check that the bucket exists, the network to it and the permission to read; until then, the records that are only in the store cannot be read"},
	{StoreLimited, "tiered-access-limited", Degraded, "a request to tiered storage fails on %s and succeeds on other nodes",
		"give all nodes the same credentials, permissions and mount options; until then, the other nodes lead the tiered partitions"},
	{StoreApart, "tiered-store-differs", Degraded, "the nodes use different copies of tiered storage, as seen by %s",
		"give all nodes the same --tiered-storage, --s3-endpoint and mount, copy the objects that only the other store has, and run raftsman cluster verify; " +
			"removing either store before that destroys the records that were uploaded to it"},
}

// storeProblems makes at most one finding of each kind, however many nodes and partitions an outage hits.
func storeProblems(in *Input) (found []Finding) {
	ids := slices.Sorted(maps.Keys(in.Conditions))
	for _, k := range storeKinds {
		f := Finding{Kind: k.kind, Severity: k.severity, Do: k.do}
		oldest, more := StoreProblem{Seconds: -1}, 0
		for _, id := range ids {
			for _, p := range in.Conditions[id].Store {
				if p.Why == StoreLost && in.View.Nodes[id].StoreError != "" {
					p.Why = StoreRead // the wrong store lacks every object
				}
				if p.Why != k.why {
					continue
				}
				f.Nodes, f.Partitions, more = append(f.Nodes, cmp.Or(p.Peer, id)), append(f.Partitions, p.Partitions...), more+p.More
				if p.Seconds > oldest.Seconds {
					oldest = p
				}
			}
		}
		if len(f.Nodes) == 0 {
			continue
		}
		slices.Sort(f.Nodes)
		slices.Sort(f.Partitions)
		f.Nodes, f.Partitions = slices.Compact(f.Nodes), slices.Compact(f.Partitions)
		f.What = fmt.Sprintf(k.what, named(f.Nodes))
		if shown := min(len(f.Partitions), examples); more > 0 {
			f.What += fmt.Sprintf(" (%s, … %d more)", some(f.Partitions[:shown]), len(f.Partitions)-shown+more)
		} else if shown > 0 {
			f.What += " (" + some(f.Partitions) + ")"
		}
		f.What += ": " + oldest.Detail
		f.Since = new(in.Now.Add(-time.Duration(oldest.Seconds) * time.Second).UTC().Truncate(time.Second))
		found = append(found, f)
	}
	return found
}

// storeIdentities finds nodes that have no store, or not the cluster's. While no topic is tiered that is
// only information: a rolling restart may be adding the flag.
func storeIdentities(in *Input) (found []Finding) {
	var without, unusable []int32
	var cause string
	anyStore, severity := false, Info
	for _, n := range in.Nodes {
		switch {
		case !n.Alive || !n.Registered || n.Wish == cluster.WishDecommissioned:
		case n.StoreID == "" && n.StoreError == "":
			without = append(without, n.Node.Node)
		case n.StoreID == "" && n.StoreError != cluster.ErrStorePending.Error():
			anyStore, unusable, cause = true, append(unusable, n.Node.Node), cmp.Or(cause, n.StoreError)
		default:
			anyStore = true
		}
	}
	for _, t := range in.View.Topics.All() {
		if in.View.IsTiered(t) {
			anyStore, severity = true, Degraded
			break
		}
	}
	if anyStore && len(without) > 0 {
		found = append(found, Finding{
			Kind: "tiered-store-missing", Severity: severity, Nodes: without,
			What: fmt.Sprintf("tiered storage is not configured on %s, which can neither upload nor read remote records", named(without)),
			Do:   "restart these nodes with the cluster's --tiered-storage",
		})
	}
	if len(unusable) > 0 {
		found = append(found, Finding{
			Kind: "tiered-store-unusable", Severity: severity, Nodes: unusable,
			What: fmt.Sprintf("%s cannot use tiered storage: %s", named(unusable), cause),
			Do:   "correct that cause; the nodes keep trying, and only a changed flag or environment needs a restart",
		})
	}
	return found
}
