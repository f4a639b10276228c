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
	Execute         bool   `json:"execute"` // otherwise it is a preview

	// These are those of the preview.
	Scope   *redrive.Scope `json:"scope"`
	Version version        `json:"version"`
}

type redrivePreview struct {
	redrive.Result
	Scope   redrive.Scope `json:"scope"`
	Version version       `json:"version"`
}

// newRedrivePreview has the topics that the viewer sees.
func newRedrivePreview(v *viewer, r redrive.Result) redrivePreview {
	preview := redrivePreview{Result: v.letters(r), Scope: r.Scope}
	preview.Scope.DroppedEnds = visibleTopics(v, r.Scope.DroppedEnds)
	var facts []any
	for i := range preview.Partitions {
		p := &preview.Partitions[i]
		if p.Missing > 0 { // the whole partition stays unchanged
			p.Remaining += p.Redriven + p.Duplicates
			p.Redriven = 0
			p.Duplicates = 0
		}
		if p.Redriven+p.Skipped > 0 {
			facts = append(facts, p.Topic, p.Partition, p.Redriven, p.Skipped, p.Earlier)
		}
	}
	preview.Version = versionOf(facts...)
	return preview
}

// redriveLetters gives back the jobs of the topics that the viewer sees.
func redriveLetters(ctx context.Context, c *call, in redriveRequest) (any, error) {
	if in.Group == "" {
		return nil, badRequest{errors.New("group: a name is required")}
	}
	if in.Execute && in.SkipMissing && in.Version == "" {
		return nil, badRequest{errors.New("skip_missing gives jobs up: send the version of a preview")}
	}
	opts := redrive.Options{
		Group: in.Group, DeadLetterTopic: in.DeadLetterTopic, OnlyDropped: in.DeadLetterTopic == "",
		TopicMayBeMissing: true, SkipMissing: in.SkipMissing, Scope: in.Scope,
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
	preview := newRedrivePreview(c.d.viewer(ctx), result)
	opts.Topics = make(map[string][]int32)
	for _, p := range preview.Partitions {
		if p.Letters+p.Dropped == 0 {
			continue
		}
		if err := c.authorize(auth.Read, auth.Topic(p.Topic)); err != nil {
			return nil, err
		}
		opts.Topics[p.Topic] = append(opts.Topics[p.Topic], p.Partition)
	}
	if err := in.Version.check(preview.Version, fmt.Sprintf("the failed jobs of %q", in.Group)); err != nil {
		return nil, err
	}
	if !in.Execute || len(opts.Topics) == 0 { // no topics would mean all
		return preview, nil
	}
	opts.Execute = true
	opts.Scope = &preview.Scope
	result, err = redrive.Run(ctx, c.d.kafka.client, opts)
	var jobs, skipped int64
	for _, p := range result.Partitions {
		jobs += p.Redriven
		skipped += p.Skipped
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
	settingsChange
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
	if c.d.viewer(ctx).sees(auth.AlterConfigs, auth.Group(in.Group)) { // otherwise the node refuses the change
		if _, err := c.d.kafka.admin(); err != nil { // it opens the client
			return nil, err
		}
		if err := clientutil.CheckLetterLoop(ctx, c.d.kafka.client, in.Group, in.Config[config.DeadLetterTopic]); err != nil {
			return nil, err
		}
	}
	group := clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: in.Group}
	var out alterResponse
	err := c.asViewer(func(_ *kadm.Client, client *kgo.Client) (err error) {
		out, err = in.send(ctx, client, losses.Change{Of: group, Values: in.Config})
		return err
	})
	return out, err
}
