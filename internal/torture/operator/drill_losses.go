//go:build simulation

package operator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// The trials have their own topics, groups and pair of mirrors, because they lose records on purpose.
const (
	ownTopic, inheritingTopic, letterTopic = "kept-own", "kept-inherits", "dlq.kept"
	auditGroup, rejectGroup                = "kept-auditors", "kept-rejecters"
	// shortRetention has acted after retentionActs.
	shortRetention, retentionActs = "15s", 45 * time.Second
)

var trialTopics = []string{ownTopic, inheritingTopic, letterTopic}

// trials preview a command, run it, and let retention act. They have no model of the settings, and watch
// what the clusters keep before and after.
type trials struct {
	*drill
	primary, standby *DrillSite
	kept             map[string]bool // by thing; see observe
	starts           map[string]int64
}

// The things that a group can lose. Those of a topic are its records.
const deadLetters, letterValues = "dead letters", "the values of dead letters"

func mirrorOf(s *DrillSite) string { return "kept-" + s.Name }

func (d *drill) startTrials(ctx context.Context) (*trials, error) {
	t := &trials{drill: d, primary: d.primary, standby: d.standby, starts: map[string]int64{}}
	const topic = "topic create --if-not-exists --partitions 1 -c segment.ms=5s "
	err := cmp.Or(
		t.must(ctx, t.standby, "cluster config set --accept-loss log.retention.ms="+pick(d.rnd, []string{shortRetention, "1d"})),
		t.must(ctx, t.primary, topic+ownTopic+" -r 3 -c retention.ms=-1"),
		t.must(ctx, t.primary, topic+inheritingTopic+" -r 3"),
		t.must(ctx, t.primary, topic+letterTopic+" -r 3 -c retention.ms=-1 -c errors.deadletterqueue.group.enable=true"),
		t.must(ctx, t.primary, "group config set "+rejectGroup+" share.auto.offset.reset=earliest "+withLetters),
		t.must(ctx, t.standby, fmt.Sprintf("mirror create %s --from %s --topics kept-*,%s --replication-factor 3%s", mirrorOf(t.primary),
			strings.Join(t.primary.Brokers, ","), letterTopic, pick(d.rnd, []string{"", " --config retention.ms=" + shortRetention}))),
	)
	if err == nil {
		t.kept, err = t.observe(ctx)
	}
	return t, err
}

// run makes some trials. The sites must have no faults.
func (t *trials) run(ctx context.Context, n int) error {
	for range n {
		named, err := pick(t.rnd, trialCommands)(t, ctx)
		if err != nil {
			return err
		}
		kept, err := t.observe(ctx)
		if err != nil {
			return err
		}
		for _, thing := range slices.Sorted(maps.Keys(t.kept)) {
			if !t.kept[thing] || kept[thing] {
				continue
			}
			if t.count("trials that lost something"); !names(named, thing) {
				return violates(lossIsNamed, fmt.Errorf("%s has lost %s, but the command said only %q", t.primary.Name, thing, named))
			}
		}
		t.kept = kept
		t.count("trials")
	}
	return nil
}

// names reports whether a line of a preview says that something may be lost.
func names(preview, thing string) bool {
	pattern := regexp.QuoteMeta(thing) + `.* may lose records`
	if thing == deadLetters {
		pattern = rejectGroup + `.* may drop rejected`
	} else if thing == letterValues {
		pattern = rejectGroup + `.* may (drop rejected|lose the keys and values)`
	}
	return regexp.MustCompile(pattern).MatchString(preview)
}

// observe rejects a job, writes records and moves a group. It returns what is still kept once retention has acted.
func (t *trials) observe(ctx context.Context) (kept map[string]bool, err error) {
	kept = map[string]bool{}
	if kept[deadLetters], kept[letterValues], err = t.rejectJob(ctx); err == nil {
		err = t.moveGroup(ctx)
	}
	if err = cmp.Or(err, pace.Sleep(ctx, retentionActs)); err != nil {
		return nil, err
	}
	var positions [2]map[string]int64
	err = await(ctx, t.Timeout, func(ctx context.Context) (err error) {
		var status report.Mirror
		if err := t.get(ctx, t.standby.HTTP[0], "/mirrors/"+mirrorOf(t.primary), &status); err != nil || status.States[report.Copying] != len(trialTopics) || len(status.Loss) > 0 {
			return violates(mirrorsRun, cmp.Or(err, fmt.Errorf("the trials' partitions are %v, and a failover would lose %q", status.States, status.Loss.Brief())))
		}
		for i, at := range []*DrillSite{t.primary, t.standby} {
			if positions[i], err = t.positions(ctx, at); err != nil {
				return err
			}
		}
		if !maps.Equal(positions[0], positions[1]) {
			return violates(lossIsNamed, fmt.Errorf("a failover is said to lose nothing, but the primary has %v, and the standby %v", positions[0], positions[1]))
		}
		return nil
	})
	for _, topic := range trialTopics {
		kept[topic], t.starts[topic] = positions[0][topic] == t.starts[topic], positions[0][topic]
	}
	return kept, err
}

// positions returns the start of each topic, and the offset of auditGroup if it has one.
func (t *trials) positions(ctx context.Context, at *DrillSite) (all map[string]int64, _ error) {
	all = map[string]int64{}
	return all, t.withClient(ctx, at, func(k *kgo.Client) error {
		starts, err := kadm.NewClient(k).ListStartOffsets(ctx, trialTopics...)
		starts.Each(func(o kadm.ListedOffset) { all[o.Topic] = o.Offset })
		offsets, failed := kadm.NewClient(k).FetchOffsets(ctx, auditGroup)
		offsets.Each(func(o kadm.OffsetResponse) { all[auditGroup] = o.At })
		return cmp.Or(err, starts.Error(), unlessNoGroup(cmp.Or(failed, offsets.Error())))
	})
}

// moveGroup resets the group in either direction, or deletes it.
func (t *trials) moveGroup(ctx context.Context) error {
	if t.rnd.IntN(5) == 0 {
		_, _ = t.execute(ctx, t.primary, "group delete --yes "+auditGroup) // it may not exist
		return nil
	}
	return t.must(ctx, t.primary, fmt.Sprintf("group reset %s --topic %s --execute --to %s", auditGroup, ownTopic, pick(t.rnd, []string{"start", "end"})))
}

// rejectJob writes to each topic, and reports what is left of the job.
func (t *trials) rejectJob(ctx context.Context) (hasLetter, hasValue bool, _ error) {
	job, letters := fmt.Appendf(nil, "%x", t.rnd.Uint64()), cluster.TopicPartition{Topic: letterTopic}
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	err := t.withClient(ctx, t.primary, func(k *kgo.Client) error {
		written := k.ProduceSync(ctx, &kgo.Record{Topic: inheritingTopic}, &kgo.Record{Topic: letterTopic}, &kgo.Record{Topic: ownTopic, Value: job})
		before, err := readPartition(ctx, k, letters, false)
		err = cmp.Or(written.FirstErr(), err)
		for rejected := false; err == nil && !rejected; {
			for _, r := range k.PollFetches(ctx).Records() {
				verdict := kgo.AckAccept
				if bytes.Equal(r.Value, job) {
					verdict, rejected = kgo.AckReject, true
				}
				r.Ack(verdict)
			}
			err = cmp.Or(k.FlushAcks(ctx), ctx.Err())
		}
		if err != nil {
			return fmt.Errorf("reject a job: %w", err)
		}
		_ = await(ctx, 5*time.Second, func(ctx context.Context) error { // no letter is a result too
			now, err := readPartition(ctx, k, letters, false)
			if hasLetter, hasValue = now.end > before.end, now.entries[before.end].value == string(job); !hasLetter {
				return cmp.Or(err, errors.New("no dead letter"))
			}
			return nil
		})
		return nil
	}, kgo.ShareGroup(rejectGroup), kgo.ConsumeTopics(ownTopic))
	return hasLetter, hasValue, err
}
