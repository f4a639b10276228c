package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
)

// chosen is a topic to restore, and what its name shall be.
type chosen struct {
	Topic
	into     string
	untiered bool // the cluster has refused its tiered storage
	// unprotected is set if the cluster cannot protect a topic against deletion.
	unprotected bool
	// pinned has the inherited settings that become the topic's own, so that it keeps its records as it did.
	pinned losses.Settings
	// replicas is the replication factor in the cluster, or 0 until that is known.
	replicas int16

	// existing has the own settings of a topic that the restore has not created. It is nil for the others.
	existing losses.Settings
	// leftAlone says for each partition of an existing topic that it is open and has had records.
	leftAlone []bool
	// overwritten says that an existing topic gets the backup's settings.
	overwritten bool
}

func (t chosen) keepsSettings() bool { return t.existing != nil && !t.overwritten }

// isEmpty reports whether no record of an existing topic is at stake, except those that a restore has written.
func (t chosen) isEmpty() bool { return !slices.Contains(t.leftAlone, true) }

// readDefaults reads the settings of all nodes, and pins those of the backup's topics that would change by them.
func (r *restorer) readDefaults(ctx context.Context) error {
	err := retry(ctx, func() (err error) {
		r.nodes, err = r.src.nodeSettings(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("get the cluster's settings: %w", err)
	}
	r.defaults = r.nodes.topicDefaults()
	for i, t := range r.topics {
		r.topics[i].pinned = t.pins(r.defaults)
	}
	return nil
}

// pins returns the inherited retention that some node has otherwise, and what else would lose by its defaults.
func (t Topic) pins(nodes []losses.Settings) losses.Settings {
	pinned := losses.Settings{}
	for _, defaults := range nodes {
		for _, name := range retentionSettings {
			if value, inherited := t.Inherited[name]; inherited && value != defaults[name] {
				pinned[name] = value
			}
		}
		for _, l := range destroyed(t.settings(), merged(defaults, t.own(), pinned)) {
			if t.knows(l.Setting) {
				pinned[l.Setting] = l.From
			}
		}
	}
	return pinned
}

// config is what a topic shall have.
func (r *restorer) config(t chosen) losses.Settings {
	set := merged(t.pinned, t.own())
	if t.untiered || !config.Tiered(set) {
		delete(set, config.RemoteStorage)
	}
	if t.unprotected {
		delete(set, config.DeletionProtection)
	}
	set = merged(set, r.opts.Config)
	if config.IsRegistry(t.into, t.Config) {
		config.KeepRegistry(set)
	}
	return set
}

// ownSettings returns those that a topic has while it is filled. An existing one stays protected and tiered.
func (r *restorer) ownSettings(t chosen) losses.Settings {
	if t.keepsSettings() {
		return t.existing
	}
	kept := config.Protections(t.existing)
	if config.Tiered(t.existing) {
		kept[config.RemoteStorage] = t.existing[config.RemoteStorage]
	}
	return merged(r.config(t), kept)
}

// inspect looks at the topics that exist although the restore has not created them, and that it has not seen
// before. It returns those, and changes nothing.
func (r *restorer) inspect(ctx context.Context) (found []chosen, _ error) {
	there, err := r.src.topics(ctx)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	var unseen []*chosen
	for i, t := range r.topics {
		have, exists := there[t.into]
		if !exists || have.Err != nil || t.replicas > 0 {
			continue
		}
		if len(have.Partitions) != len(t.Partitions) {
			return nil, fmt.Errorf("topic %s exists with %d partitions, and has %d in the backup: delete it, or restore it under another name", t.into, len(have.Partitions), len(t.Partitions))
		}
		r.surviving[t.ID] = uuidOf(have.ID) == t.ID
		r.topics[i].replicas = int16(max(have.Partitions.NumReplicas(), 1))
		unseen = append(unseen, &r.topics[i])
	}
	if err := inParallel(unseen, func(_ int, t *chosen) error { return r.inspectTopic(ctx, t) }); err != nil {
		return nil, err
	}
	for _, t := range unseen {
		found = append(found, *t)
	}
	return found, nil
}

func (r *restorer) inspectTopic(ctx context.Context, t *chosen) error {
	err := retry(ctx, func() (err error) {
		t.existing, err = readOwnSettings(ctx, r.src.client, t.into)
		return err
	})
	if err != nil {
		return fmt.Errorf("get the configuration of topic %s: %w", t.into, err)
	}
	for index := range int32(len(t.Partitions)) {
		s, err := r.target.state(ctx, t.into, index)
		if err != nil {
			return fmt.Errorf("restore %s/%d: %w", t.into, index, err)
		}
		t.leftAlone = append(t.leftAlone, s.Token == 0 && s.Next > 0)
	}
	t.overwritten = r.opts.OverwriteSettings && t.isEmpty()
	if !t.overwritten {
		return nil
	}
	return r.tryWithFewerFeatures(t, func() error { return r.changeSettings(ctx, *t, true) })
}

func readOwnSettings(ctx context.Context, node kmsg.Requestor, topic string) (own losses.Settings, _ error) {
	err := losses.Read(ctx, node, nil, kmsg.ConfigResourceTypeTopic, []string{topic}, func(d *losses.Description) error {
		own = losses.Own(d, config.DynamicTopic, config.Topic)
		return describeError(d)
	})
	if err == nil && own == nil {
		err = kerr.UnknownTopicOrPartition
	}
	return own, err
}

// changes returns what makes a topic's own settings those of ownSettings. A nil value unsets one.
func (r *restorer) changes(t chosen, have losses.Settings) map[string]*string {
	want := r.ownSettings(t)
	values := make(map[string]*string)
	for name := range have {
		if _, wanted := want[name]; !wanted {
			values[name] = nil
		}
	}
	for name, value := range want {
		if old, set := have[name]; !set || old != valueOf(want, name) {
			values[name] = &value
		}
	}
	return values
}

func (r *restorer) changeSettings(ctx context.Context, t chosen, dryRun bool) error {
	change := losses.Change{Of: clientutil.TopicResource(t.into), Values: r.changes(t, t.existing), AcceptLoss: r.opts.AcceptLoss, DryRun: dryRun}
	err := retry(ctx, func() error {
		_, err := change.Send(ctx, r.src.client)
		return err
	})
	if err != nil {
		return fmt.Errorf("give topic %s the backup's settings: %w", t.into, err)
	}
	return nil
}

// overwriteSettings returns when all nodes have the new settings, so that none applies the former ones to restored
// records. The partitions are closed to producers by now.
func (r *restorer) overwriteSettings(ctx context.Context) error {
	return inParallel(r.topics, func(_ int, t chosen) error {
		if !t.overwritten {
			return nil
		}
		if err := r.changeSettings(ctx, t, false); err != nil {
			return err
		}
		return retry(ctx, func() error {
			for id := range r.nodes {
				have, err := readOwnSettings(ctx, r.src.broker(id), t.into)
				if err != nil || len(r.changes(t, have)) > 0 {
					return errors.Join(fmt.Errorf("node %d does not have the new settings of topic %s", id, t.into), err)
				}
			}
			return nil
		})
	})
}

// makeTopics makes those that are not there. It returns those that a client has created first.
func (r *restorer) makeTopics(ctx context.Context) (overtaken []chosen, _ error) {
	for i := range r.topics {
		t := &r.topics[i]
		if t.existing != nil {
			continue
		}
		err := r.tryWithFewerFeatures(t, func() error { return r.makeTopic(ctx, t) })
		if errors.Is(err, kerr.InvalidReplicationFactor) {
			err = fmt.Errorf("%w; choose another replication factor", err)
		}
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return nil, fmt.Errorf("create topic %s: %w", t.into, err)
		}
	}
	unknown := func(t chosen) bool { return t.replicas == 0 }
	var failed error
	err := retry(ctx, func() error {
		if !slices.ContainsFunc(r.topics, unknown) {
			return nil
		}
		var found []chosen
		found, failed = r.inspect(ctx)
		overtaken = append(overtaken, found...)
		if i := slices.IndexFunc(r.topics, unknown); i >= 0 && failed == nil {
			return fmt.Errorf("topic %s cannot be created, and is not listed", r.topics[i].into)
		}
		return nil
	})
	return overtaken, errors.Join(err, failed)
}

// tryWithFewerFeatures repeats a request without the protection and the tiering that the cluster refuses.
func (r *restorer) tryWithFewerFeatures(t *chosen, request func() error) error {
	err := request()
	_, forced := r.opts.Config[config.DeletionProtection]
	if !forced && errors.Is(err, kerr.InvalidConfig) && strings.Contains(err.Error(), config.DeletionProtection) {
		r.opts.Note(fmt.Sprintf("topic %s is restored without protection against deletion: %v", t.into, err))
		t.unprotected = true
		err = request()
	}
	_, forced = r.opts.Config[config.RemoteStorage]
	if forced || !config.Tiered(t.Config) || !errors.Is(err, kerr.InvalidConfig) {
		return err
	}
	t.untiered = true
	if err := request(); err != nil {
		return err
	}
	r.opts.Note(fmt.Sprintf("topic %s is restored without tiered storage, so it must fit on the nodes' disks: %v", t.into, err))
	return nil
}

func (r *restorer) makeTopic(ctx context.Context, t *chosen) error {
	set := make(map[string]*string)
	for k, v := range r.config(*t) {
		set[k] = &v
	}
	factor := t.ReplicationFactor
	if r.opts.ReplicationFactor > 0 {
		factor = r.opts.ReplicationFactor
	} else if t.Provisional {
		factor = -1
	}
	resp, err := r.src.adm.CreateTopic(ctx, int32(len(t.Partitions)), factor, set, t.into)
	if err != nil && resp.ErrMessage != "" {
		err = fmt.Errorf("%w: %s", err, resp.ErrMessage)
	}
	if err == nil {
		t.replicas = max(resp.ReplicationFactor, 1)
	}
	return err
}

// nameSurvivors tells of the backup's topics that the cluster still has.
func (r *restorer) nameSurvivors() {
	var names []string
	for _, t := range r.topics {
		if r.surviving[t.ID] {
			names = append(names, t.into)
		}
	}
	if len(names) > 0 {
		r.opts.Note(fmt.Sprintf("these topics still exist and keep their newer records: %s; to get the backed-up state, use --rename or delete them first", strings.Join(names, ", ")))
	}
}
