package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/kafka/config"
)

// RestoreOptions say what to restore, and how.
type RestoreOptions struct {
	// Topics are names or patterns of the backup's topics; none is all.
	Topics []string
	// Rename gives topics other names.
	Rename map[string]string
	// ReplicationFactor of the topics that are made; 0: as they had.
	ReplicationFactor int16
	// Config is set for all topics that are made, over what they had.
	Config   map[string]string
	NoGroups bool
	// OverwriteGroups replaces offsets that a group has committed already.
	OverwriteGroups bool
	// AcceptLoss restores records although the topics' settings delete them at once.
	AcceptLoss bool
	Work
}

// Restore makes the topics of a backup in a cluster, fills them, and commits the
// groups' offsets. What was restored already is not sent again. Partitions take
// records from producers when all of it is done.
func Restore(ctx context.Context, place Place, m Manifest, client *kgo.Client, call Caller, opts RestoreOptions) (done Restored, err error) {
	opts.begin()
	makeLocksDirectory(place)
	defer lockForReading(ctx, place, m.ID).release(ctx)
	r := restorer{place: place, m: m, src: newSource(client), target: target{call: call, note: opts.Note}, opts: &opts}
	r.findings = &findings{place: place, note: opts.Note}
	if r.topics, err = r.choose(); err != nil {
		return done, err
	}
	nodes, err := r.target.nodes(ctx)
	if err != nil {
		return done, err
	}
	if err := r.checkLevel(ctx); err != nil {
		return done, err
	}
	if err := r.checkMirrored(ctx); err != nil {
		return done, err
	}
	r.warnNotAtomic(m.NotAtomic())
	if len(schemasLast(m.Topics)[1]) > 0 && !slices.ContainsFunc(r.topics, func(t chosen) bool { return t.into == config.SchemasTopic }) {
		opts.Note("the restore leaves out the schema registry: unless this cluster has the schemas, also restore the topic " + config.SchemasTopic)
	}
	groups := r.groups()
	if err := r.checkGroups(ctx, groups); err != nil {
		return done, err
	}
	if err := r.checkLosses(ctx); err != nil {
		return done, err
	}
	// Before there are topics: an empty one would be backed up as it is if a node is down.
	if err := r.target.raiseProducerIDs(ctx, nodes, r.producerFloor()); err != nil {
		return done, err
	}
	if err := r.makeTopics(ctx); err != nil {
		return done, err
	}
	if err := r.checkOvertaken(ctx); err != nil {
		return done, err
	}
	r.checkSelection()
	for _, t := range r.topics {
		for _, p := range t.Partitions {
			opts.done.partitions.Add(1)
			opts.done.offsets.Add(p.End - p.Start)
		}
	}
	// All of them first, so that no producer gets a record into one of them.
	if err := r.each(ctx, r.begin); err != nil {
		return done, err
	}
	if err := r.compareConfigs(ctx); err != nil {
		return done, err
	}
	if err := r.each(ctx, r.fill); err != nil {
		return done, err
	}
	for _, g := range groups {
		if err := r.commit(ctx, g); err != nil {
			return done, err
		}
		r.checkFinished(ctx, g)
		if err := r.configureGroup(ctx, g); err != nil {
			return done, fmt.Errorf("restore the settings of group %s: %w", g.Group, err)
		}
	}
	if err := r.shareConfigs(ctx); err != nil {
		return done, err
	}
	if err := r.each(ctx, r.open); err != nil {
		return done, err
	}
	done = Restored{
		Groups: len(groups), NotAtomic: r.notAtomic,
		Whole: m.Whole(), LeftOut: m.LeftOut, Deleted: m.Deleted, Missing: m.Missing, Gaps: m.Gaps, GapsUnknown: m.GapsUnknown, Unrepaired: m.Unrepaired,
	}
	for _, t := range r.topics {
		one := RestoredTopic{Topic: t.Name, As: t.into, Partitions: len(t.Partitions), Kept: r.surviving[t.ID]}
		for i, p := range t.Partitions {
			if _, filled := r.next(t, int32(i)); filled && p.Batches > 0 { // a recovery had emptied it
				one.Kept = false
			}
			one.Batches, one.Bytes = one.Batches+p.Batches, one.Bytes+p.Bytes
		}
		done.Topics = append(done.Topics, one)
	}
	return done, nil
}

// Restored is what was restored.
type Restored struct {
	Topics []RestoredTopic `json:"topics"`
	Groups int             `json:"groups"`
	// NotAtomic says why transactions may have been restored in part.
	NotAtomic string `json:"not_atomic,omitempty"`
	// The rest says what the backup lacks, as its Manifest does.
	Whole       bool      `json:"whole"`
	LeftOut     []string  `json:"left_out,omitempty"`
	Deleted     []string  `json:"deleted,omitempty"`
	Missing     []Missing `json:"missing,omitempty"`
	Gaps        []Gap     `json:"gaps,omitempty"`
	GapsUnknown string    `json:"gaps_unknown,omitempty"`
	Unrepaired  []Gap     `json:"unrepaired,omitempty"`
}

// RestoredTopic is one of them.
type RestoredTopic struct {
	Topic      string `json:"topic"`
	As         string `json:"as"`
	Partitions int    `json:"partitions"`
	Batches    int64  `json:"batches"`
	Bytes      int64  `json:"bytes"`
	// Kept says that the cluster still has the original topic, which was left as it is.
	Kept bool `json:"kept,omitempty"`
}

// restorer restores one backup.
type restorer struct {
	place  Place
	m      Manifest
	src    *source // the cluster to restore into
	target target
	opts   *RestoreOptions
	topics []chosen
	// findings only records. Verify withdraws.
	findings *findings
	// surviving are the ids of the backup's topics that the cluster still has.
	surviving map[string]bool

	mu        sync.Mutex
	filled    map[string]int64 // next offsets of the partitions that are being filled
	notAtomic string
}

// chosen is a topic to restore, and what its name shall be.
type chosen struct {
	Topic
	into     string
	untiered bool // the cluster has refused its tiered storage
	// unprotected is set if the cluster cannot protect a topic against deletion.
	unprotected bool
	// absent is set from when checkLosses misses the topic until the restore has created it.
	absent bool
}

func (r *restorer) choose() (all []chosen, err error) {
	hit := make(map[string]bool)
	into := make(map[string]string)
	for _, t := range r.m.Topics {
		found := len(r.opts.Topics) == 0
		for _, pattern := range r.opts.Topics {
			ok, err := path.Match(pattern, t.Name)
			if err != nil {
				return nil, fmt.Errorf("topic %q is no pattern: %w", pattern, err)
			}
			if ok {
				hit[pattern], found = true, true
			}
		}
		if !found {
			continue
		}
		c := chosen{Topic: t, into: t.Name}
		if name, ok := r.opts.Rename[t.Name]; ok {
			c.into, hit["rename "+t.Name] = name, true
		}
		if was, ok := into[c.into]; ok || !validTopic(c.into) {
			return nil, fmt.Errorf("topic %s can't be restored as %q (%s)", t.Name, c.into, cmp.Or(was, "no legal name"))
		}
		into[c.into] = t.Name
		all = append(all, c)
	}
	for _, pattern := range r.opts.Topics {
		if !hit[pattern] {
			return nil, fmt.Errorf("backup %s has no topic %q", r.m.ID, pattern)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.opts.Rename)) {
		if !hit["rename "+name] {
			return nil, fmt.Errorf("topic %q is to be renamed, and is not restored", name)
		}
	}
	return all, nil
}

// groups are those with offsets of the topics, under the new names.
func (r *restorer) groups() (all []Group) {
	if r.opts.NoGroups {
		return nil
	}
	into := make(map[string]chosen)
	for _, t := range r.topics {
		into[t.Name] = t
	}
	for _, g := range r.m.Groups {
		mine := Group{Group: g.Group, Share: g.Share, Config: g.Config}
		for _, o := range g.Offsets {
			if t, ok := into[o.Topic]; ok {
				if o.Topic = t.into; g.Share && int(o.Partition) < len(t.Partitions) {
					o = o.within(t.Partitions[o.Partition])
				}
				mine.Offsets = append(mine.Offsets, o)
			}
		}
		if len(mine.Offsets) > 0 {
			all = append(all, mine)
		}
	}
	return all
}

// ErrGroupDiffers ends the error of a restore that would replace what a group has in the cluster.
var ErrGroupDiffers = errors.New("use --overwrite-groups or --no-groups")

// checkGroups refuses to take offsets away from groups that go on in the cluster.
func (r *restorer) checkGroups(ctx context.Context, groups []Group) error {
	if len(groups) == 0 {
		return nil
	}
	if err := r.checkGroupTypes(ctx, groups); err != nil || r.opts.OverwriteGroups {
		return err
	}
	have, err := r.src.offsets(ctx, namesOf(groups))
	if err != nil {
		return err
	}
	size := make(map[string]int)
	for _, t := range r.topics {
		size[t.into] = len(t.Partitions)
	}
	starts, err := r.src.shareOffsets(ctx, namesOf(shareGroupsOf(groups)), size, patience)
	if err != nil {
		return err
	}
	for name, o := range starts {
		have[name] = o.At
	}
	for _, g := range groups {
		for _, o := range g.Offsets {
			if at, ok := have[g.Group].Lookup(o.Topic, o.Partition); ok && at.Err == nil && at.At >= 0 && at.At != o.Offset {
				return fmt.Errorf("group %s has committed offset %d of %s/%d, and %d in the backup: %w",
					g.Group, at.At, o.Topic, o.Partition, o.Offset, ErrGroupDiffers)
			}
		}
	}
	return nil
}

func (r *restorer) commit(ctx context.Context, g Group) error {
	offsets := make(kadm.Offsets)
	for _, o := range g.Offsets {
		// Leader epochs are those of another cluster.
		offsets.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata})
	}
	err := retry(ctx, func() error {
		if g.Share {
			return clientutil.SetShareOffsets(ctx, r.src.client, g.Group, offsets)
		}
		return r.src.adm.CommitAllOffsets(ctx, g.Group, offsets)
	})
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup) {
		err = errors.New("the group has members: stop them and restore again")
	}
	if err != nil {
		return fmt.Errorf("commit the offsets of group %s: %w", g.Group, err)
	}
	return nil
}

// makeTopics makes those that are not there.
func (r *restorer) makeTopics(ctx context.Context) error {
	if len(r.topics) == 0 {
		return nil
	}
	there, err := r.src.topics(ctx)
	if err != nil {
		return fmt.Errorf("list topics: %w", err)
	}
	var same []string
	r.surviving = make(map[string]bool)
	for i, t := range r.topics {
		if have, ok := there[t.into]; ok && have.Err == nil {
			if uuidOf(have.ID) == t.ID {
				same, r.surviving[t.ID] = append(same, t.into), true
			}
			if len(have.Partitions) != len(t.Partitions) {
				return fmt.Errorf("topic %s exists with %d partitions, and has %d in the backup: restore it under another name", t.into, len(have.Partitions), len(t.Partitions))
			}
			continue
		}
		err := r.makeTopic(ctx, t)
		if _, forced := r.opts.Config[config.DeletionProtection]; !forced && errors.Is(err, kerr.InvalidConfig) && strings.Contains(err.Error(), config.DeletionProtection) {
			r.opts.Note(fmt.Sprintf("topic %s is restored without protection against deletion: %v", t.into, err))
			r.topics[i].unprotected = true
			err = r.makeTopic(ctx, r.topics[i])
		}
		if _, forced := r.opts.Config[config.RemoteStorage]; !forced && config.Tiered(t.Config) && errors.Is(err, kerr.InvalidConfig) {
			refusal := err
			r.topics[i].untiered = true
			if err = r.makeTopic(ctx, r.topics[i]); err == nil {
				r.opts.Note(fmt.Sprintf("topic %s is restored without tiered storage, so it must fit on the nodes' disks: %v", t.into, refusal))
			}
		}
		if errors.Is(err, kerr.InvalidReplicationFactor) {
			err = fmt.Errorf("%w; choose another replication factor", err)
		}
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("create topic %s: %w", t.into, err)
		}
		if err == nil {
			r.topics[i].absent = false
		}
	}
	if len(same) > 0 {
		r.opts.Note(fmt.Sprintf("these topics still exist and keep their newer records: %s; to get the backed-up state, use --rename or delete them first", strings.Join(same, ", ")))
	}
	return nil
}

func (r *restorer) makeTopic(ctx context.Context, t chosen) error {
	set := make(map[string]*string)
	for k, v := range r.config(t) {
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
	return err
}

// config is what a topic shall have.
func (r *restorer) config(t chosen) map[string]string {
	set := make(map[string]string)
	maps.Copy(set, t.Config)
	if t.untiered || !config.Tiered(set) {
		delete(set, config.RemoteStorage)
	}
	if t.unprotected {
		delete(set, config.DeletionProtection)
	}
	if maps.Copy(set, r.opts.Config); config.IsRegistry(t.into, t.Config) {
		config.KeepRegistry(set)
	}
	return set
}

// compareConfigs says where a topic that was there, and is being filled, has other settings:
// a client that looked for it may have made it. It also finds out whether a topic is tiered.
func (r *restorer) compareConfigs(ctx context.Context) error {
	for _, t := range r.topics {
		if _, ok := r.next(t, 0); !ok {
			continue
		}
		have, err := r.describeTopic(ctx, t.into)
		if err != nil {
			return err
		}
		want, other := r.config(t), []string(nil)
		for _, c := range have {
			if c.Key == config.RemoteStorage && config.Bool(c.MaybeValue()) {
				r.target.tiered = true
			}
			if v, ok := want[c.Key]; ok && v != c.MaybeValue() {
				other = append(other, fmt.Sprintf("%s is %s, not %s", c.Key, c.MaybeValue(), v))
			}
		}
		if len(other) > 0 {
			r.opts.Note(fmt.Sprintf("topic %s exists and keeps its settings: %s", t.into, strings.Join(other, "; ")))
		}
	}
	return nil
}

func (r *restorer) describeTopic(ctx context.Context, name string) ([]kadm.Config, error) {
	var have kadm.ResourceConfig
	err := retry(ctx, func() error {
		configs, err := r.src.adm.DescribeTopicConfigs(ctx, name)
		if err == nil {
			have, err = configs.On(name, nil)
		}
		return errors.Join(err, have.Err)
	})
	if err != nil {
		return nil, fmt.Errorf("get the configuration of topic %s: %w", name, err)
	}
	return have.Configs, nil
}

// producerFloor is above all producer ids of the backup.
func (r *restorer) producerFloor() (floor int64) {
	for _, t := range r.topics {
		for _, p := range t.Partitions {
			floor = max(floor, p.MaxProducerID+1)
		}
	}
	return floor
}

// each does something for all partitions, some at a time.
func (r *restorer) each(ctx context.Context, do func(context.Context, chosen, int32) error) error {
	return r.eachOf(ctx, r.topics, do)
}

func (r *restorer) eachOf(ctx context.Context, topics []chosen, do func(context.Context, chosen, int32) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(r.opts.Concurrency)
	for _, t := range topics {
		for i := range t.Partitions {
			group.Go(func() error {
				if err := do(ctx, t, int32(i)); err != nil {
					return fmt.Errorf("restore %s/%d: %w", t.into, i, err)
				}
				return nil
			})
		}
	}
	return group.Wait()
}
