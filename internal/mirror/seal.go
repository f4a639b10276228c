package mirror

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

// transactionGrace is how long open transactions may take to end before a seal aborts them.
const transactionGrace = time.Second

// seal is the round of a switch's source. It stores the digest of the ends once nothing can change them.
func (r *round) seal(ctx context.Context) {
	topics, err := r.view.Sealable(r.name, r.mirror)
	if err != nil {
		r.wait("%v", err)
	}
	topics = slices.DeleteFunc(topics, func(t cluster.TopicName) bool { return r.view.Topics.Get(t.Name).Mirror.Active() })
	if len(topics) > 0 {
		errs, rev := r.writer.Seal(ctx, topics, r.name, r.mirror.ClusterID)
		r.wrote(ctx, rev, errs...)
		r.wait("the topics are being sealed")
		return
	}
	if err := r.opts.Coordinators.Seal(ctx, r.view, r.name, time.Since(r.changedAt) >= transactionGrace); err != nil {
		r.wait("%v", err)
	}
	r.putGroupConfigs(ctx, r.view.HandOverShareSettings(r.name))
	local := r.gather(ctx, r.view, r.name)
	maps.DeleteFunc(local, func(topic string, _ []report.Partition) bool { return !r.mirror.Matches(topic) })
	for _, topic := range slices.Sorted(maps.Keys(local)) {
		for _, p := range local[topic] {
			switch {
			case p.Leader == noLeader:
				r.wait("%s/%d is not sealed: %s", topic, p.Partition, p.Reason)
			case p.State != report.Sealed || p.Generation != r.view.Topics.Get(topic).Mirror.Generation:
				r.wait("%s/%d is not sealed yet", topic, p.Partition)
			case p.OpenTransactions > 0 && len(r.result.Waiting) == 0: // one transaction can be open in many partitions
				r.wait("%s/%d has an open transaction; if this lasts, see raftsman txn list", topic, p.Partition)
			}
		}
	}
	m, ends := r.mirror, digestEnds(local, func(topic string) string { return r.view.Topics.Get(topic).ID })
	if len(r.result.Waiting) == 0 && m.Switch.Ends != ends {
		m.Switch.Ends = ends
		r.put(ctx, m)
	}
}

// digestEnds identifies a set of partitions with their ends. id returns a topic's id at the switch's source.
func digestEnds(partitions map[string][]report.Partition, id func(topic string) string) string {
	h := sha256.New()
	for _, topic := range slices.Sorted(maps.Keys(partitions)) {
		for _, p := range partitions[topic] {
			fmt.Fprintln(h, id(topic), p.Partition, p.End)
		}
	}
	return hex.EncodeToString(h.Sum(nil))
}

// awaitSeal holds the promotion of a switch's target back until it has exactly the sealed ends.
func (r *round) awaitSeal(local map[string][]report.Partition) {
	switch r.mirror.Switch.Ends {
	case digestEnds(local, func(topic string) string { return r.view.Topics.Get(topic).Mirror.TopicID }):
	case "":
		r.wait("the source's seal is not confirmed: raftsman mirror switch %s continues the switch", r.name)
	default:
		r.wait("the topics and ends here are not the sealed ones yet")
	}
}

// reverse lets the sealed topics follow those of the same name at the new primary. Each partition then checks
// that it is the origin of that copy. A topic that is not listed stays sealed, because it may only be hidden.
// The ACLs are replaced first, so that no new record is served under a grant that the new primary has revoked.
func (r *round) reverse(ctx context.Context) {
	var listed []source.Topic
	for _, name := range r.view.MirrorTopics(r.name) {
		switch local, there := r.view.Topics.Get(name), r.source.Topic(name); {
		case local.Mirror.State != cluster.TopicSealed:
		case there == nil:
			r.report(finding(report.Error, report.TopicSealed, name, "the topic stays sealed, because the new primary does not list it: "+
				"check the rights of the mirror's user, or make it writable here with raftsman mirror promote %s --topics %s --force", r.name, name))
		case there.Err == nil:
			listed = append(listed, *there)
		}
	}
	if len(listed) == 0 {
		return
	}
	var topics []cluster.TopicName
	reported := len(r.result.Findings)
	for _, t := range r.syncACLs(ctx, listed) {
		topics = append(topics, cluster.TopicName{Name: t.Name, ID: r.view.Topics.Get(t.Name).ID})
	}
	if len(topics) == len(listed) { // syncTopics reports the same
		r.result.Findings = r.result.Findings[:reported]
	}
	errs, rev := r.writer.EditTopics(ctx, topics, func(i int, t *cluster.Topic) error {
		if t.Mirror.State == cluster.TopicSealed {
			t.Mirror.State, t.Mirror.TopicID = cluster.TopicMirrored, r.source.Topic(topics[i].Name).ID
		}
		return nil
	})
	r.wrote(ctx, rev, errs...)
}
