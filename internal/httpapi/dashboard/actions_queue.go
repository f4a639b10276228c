package dashboard

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/delivery/redrive"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// maxLetters bounds the records of a dead-letter topic that the console reads for a count or a redrive.
const maxLetters = 100_000

// previewRedrive reads a whole dead-letter topic, with the node's rights.
func (k *kafkaSide) previewRedrive(ctx context.Context, opts redrive.Options) (redrive.Result, error) {
	if !opts.OnlyDropped {
		if err := k.checkLetterCount(ctx, opts); err != nil {
			return redrive.Result{}, err
		}
	}
	result, err := redrive.Run(ctx, k.client, opts)
	if errors.Is(err, redrive.ErrNoLeader) {
		return result, nil // which names those partitions
	}
	return result, err
}

// checkLetterCount refuses a dead-letter topic that is too large for the console.
func (k *kafkaSide) checkLetterCount(ctx context.Context, opts redrive.Options) error {
	t, err := k.offsets(ctx, opts.DeadLetterTopic)
	if opts.TopicMayBeMissing && errors.As(err, new(unknownError)) {
		return nil
	}
	if err != nil {
		return err
	}
	var records int64
	for i, end := range t.End {
		if end == nil || t.Start[i] == nil {
			return errors.New("a partition of the dead-letter topic has no leader")
		}
		records += *end - *t.Start[i]
	}
	if records > maxLetters || t.Cut != "" {
		return badRequest{fmt.Errorf("the dead-letter topic has more than %d records: use raftsman group redrive", maxLetters)}
	}
	return nil
}

// letters keeps the topics that the viewer may describe.
func (v *viewer) letters(r redrive.Result) redrive.Result {
	all := r.Partitions
	r.Partitions = []redrive.Partition{}
	for _, p := range all {
		if v.sees(auth.Describe, auth.Topic(p.Topic)) {
			r.Partitions = append(r.Partitions, p)
		}
	}
	return r
}

type redriveRequest struct {
	Group           string `json:"group"`
	DeadLetterTopic string `json:"dead_letter_topic"` // empty: only the dropped jobs
	SkipMissing     bool   `json:"skip_missing"`
	Skipped         int64  `json:"skipped"` // in the preview
	Execute         bool   `json:"execute"` // otherwise it is a preview
}

// redriveLetters gives back the jobs of the topics that the viewer sees. It skips no more letters than its preview did.
func redriveLetters(ctx context.Context, c *call, in redriveRequest) (any, error) {
	if in.Group == "" {
		return nil, badRequest{errors.New("group: a name is required")}
	}
	opts := redrive.Options{
		Group: in.Group, DeadLetterTopic: in.DeadLetterTopic, OnlyDropped: in.DeadLetterTopic == "",
		TopicMayBeMissing: true, SkipMissing: in.SkipMissing, Topics: make(map[string][]int32),
	}
	denied := c.authorize(auth.Read, auth.Group(in.Group))
	if !opts.OnlyDropped {
		denied = errors.Join(denied, c.authorize(auth.Read, auth.Topic(in.DeadLetterTopic)))
	}
	if denied != nil {
		return nil, denied
	}
	result, err := c.d.kafka.previewRedrive(ctx, opts)
	if redrive.Refused(err) {
		return nil, badRequest{err}
	}
	if err != nil {
		return nil, err
	}
	result = c.d.viewer(ctx).letters(result)
	for _, p := range result.Partitions {
		if p.Letters+p.Dropped == 0 {
			continue
		} else if err := c.authorize(auth.Read, auth.Topic(p.Topic)); err != nil {
			return nil, err
		}
		if opts.Topics[p.Topic], in.Skipped = nil, in.Skipped-p.Skipped; in.Execute && in.Skipped < 0 {
			return nil, badRequest{errors.New("more records are gone than the preview showed: preview it again")}
		}
	}
	if opts.Execute = in.Execute; !in.Execute || len(opts.Topics) == 0 { // no topics would mean all
		return result, nil
	}
	result, err = redrive.Run(ctx, c.d.kafka.client, opts)
	var jobs, skipped int64
	for _, p := range result.Partitions {
		jobs, skipped = jobs+p.Redriven, skipped+p.Skipped
	}
	audited := c.audit(auth.Group(in.Group), fmt.Sprintf("redrive records=%d skipped=%d", jobs, skipped), err)
	if redrive.Refused(audited) || errors.Is(audited, redrive.ErrNoLeader) {
		err = nil // the result names those partitions
	}
	return result, err
}

type alterGroupRequest struct {
	Group  string             `json:"group"`
	Config map[string]*string `json:"config"` // null resets a setting
	DryRun bool               `json:"dry_run"`
}

func alterGroup(ctx context.Context, c *call, in alterGroupRequest) (any, error) {
	for name, value := range in.Config {
		if value != nil {
			var err error
			if *value, err = config.Plain(name, *value); err != nil {
				return nil, err
			}
		}
	}
	out, group := new(alterResponse), clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: in.Group}
	return out, c.asViewer(func(_ *kadm.Client, client *kgo.Client) error {
		return out.send(ctx, client, losses.Change{Of: group, Values: in.Config, DryRun: in.DryRun})
	})
}
