package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"uuid"
)

const (
	// Format is the version of parts, and of the manifests and plans that every release handles.
	Format = 1
	// FormatTransactions is the version of manifests and plans that a binary must refuse unless it
	// knows transactions.
	FormatTransactions = 2
	// FormatEncrypted is the version in the marker of an encrypted location. No manifest has it.
	FormatEncrypted = 3
	// FormatShareGroups is the version of manifests and plans with share groups, which older binaries
	// would restore as consumer groups.
	FormatShareGroups = 4

	maxDocument   = 512 << 20 // bytes of a manifest, plan or part
	maxPartitions = 100_000   // of a topic
	maxObject     = 128 << 20 // bytes
	idLayout      = "20060102T150405.000Z"
)

// Manifest is a backup; without Completed, the plan of one.
type Manifest struct {
	Format    int       `json:"format"`
	ID        string    `json:"id"`
	ClusterID string    `json:"cluster_id"`
	Created   time.Time `json:"created"`
	Completed time.Time `json:"completed,omitzero"`
	// Selection is which topics were asked for; none is all.
	Selection []string `json:"selection,omitempty"`
	NoGroups  bool     `json:"no_groups,omitempty"`
	// LeftOut are topics that were being restored.
	LeftOut []string `json:"left_out,omitempty"`
	// Deleted are topics that were deleted before they were copied.
	Deleted []string `json:"deleted,omitempty"`
	// Missing are partitions that had no leader.
	Missing []Missing `json:"missing,omitempty"`
	// Gaps is nil in the documents of releases that do not record them. Find and Describe derive them
	// from the plan then, or say in GapsUnknown why they cannot.
	Gaps        []Gap  `json:"gaps,omitzero"`
	GapsUnknown string `json:"-"`
	// Unrepaired are offsets that were corrupt in the previous backup, and that the cluster no longer had.
	// Older releases ignore them.
	Unrepaired []Gap `json:"unrepaired,omitempty"`
	// Corrupt are the offsets in files that are known to be corrupt or missing. Only MarkCorrupt sets them.
	Corrupt []Gap `json:"-"`
	// Unchecked says why MarkCorrupt could not look at all files.
	Unchecked string `json:"-"`
	// Locked says that the backup holds a lock while it runs. Only a plan has it.
	Locked bool `json:"locked,omitempty"`
	// Atomicity is nil in the backups of releases without transactions.
	Atomicity *Atomicity `json:"atomicity,omitempty"`
	Topics    []Topic    `json:"topics"`
	Groups    []Group    `json:"groups"`
	// GroupConfigs are the settings of consumer groups, and of share groups without a start offset, by name.
	GroupConfigs map[string]map[string]string `json:"share_configs,omitempty"`
	// ShareAuthors has cluster.GroupConfig.Authors by group. Older releases ignore them.
	ShareAuthors map[string]map[string]string `json:"share_authors,omitempty"`
	// OffsetsRetention is the cluster's offsets.retention.minutes, or empty if that is unknown. Older releases ignore it.
	OffsetsRetention string `json:"offsets_retention_minutes,omitempty"`
	// Omitted is what else the cluster had. It is nil in a plan, and in the backups of older releases, which ignore it.
	Omitted []Omission `json:"omitted,omitempty"`
	// Security is CreateOptions.Security. A plan does not have it.
	Security json.RawMessage `json:"security,omitempty"`
}

// Topic is one of a backup.
type Topic struct {
	Name              string            `json:"name"`
	ID                string            `json:"topic_id"`
	ReplicationFactor int16             `json:"replication_factor"`
	Config            map[string]string `json:"config,omitempty"` // see changed
	Partitions        []Partition       `json:"partitions"`       // by number, from 0
	// Inherited has the settings in effect that were not the topic's own: those of retentionSettings, and those that
	// differ from the built-in default. It is nil in the backups of older releases, which ignore it.
	Inherited map[string]string `json:"inherited,omitzero"`
	// Provisional says that nobody chose ReplicationFactor, so a restore takes the cluster's default. Older releases ignore it.
	Provisional bool `json:"provisional,omitempty"`
	// Mirrored says that the topic was being copied from another cluster. It is restored as a plain one.
	Mirrored bool `json:"mirrored,omitempty"`
}

// Compacted says whether the topic's cleanup.policy has compact in it.
func (t Topic) Compacted() bool {
	return slices.Contains(strings.Split(strings.ReplaceAll(t.Config["cleanup.policy"], " ", ""), ","), "compact")
}

func (t Topic) transactional() bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.Transactional })
}

// Partition is one of a Topic.
type Partition struct {
	// Start is the log start and End one behind the last offset.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Compactions is how many had been decided at the cut. Only a plan has it.
	Compactions int64 `json:"compactions,omitempty"`
	// The rest is missing in a plan. Part is the SHA-256 of the Part.
	Part    string `json:"part,omitempty"`
	Bytes   int64  `json:"bytes,omitempty"`
	Batches int64  `json:"batches,omitempty"`
	Objects int    `json:"objects,omitempty"`
	// MaxProducerID is the highest in it, or -1.
	MaxProducerID int64 `json:"max_producer_id,omitempty"`
	// Transactional says that it has batches or markers of transactions.
	Transactional bool `json:"transactional,omitempty"`
}

// Group is a consumer group with what it has committed, or a share group with its start offsets.
// The Metadata of those may be a share.Finished, which older releases ignore.
type Group struct {
	Group   string   `json:"group"`
	Offsets []Offset `json:"offsets"`
	Share   bool     `json:"share,omitempty"`
	// Config has what was set for a share group.
	Config map[string]string `json:"config,omitempty"`
}

// Offset is one that a group has committed.
type Offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Metadata  string `json:"metadata,omitempty"`
}

// Complete says that it is a manifest, not a plan.
func (m *Manifest) Complete() bool { return !m.Completed.IsZero() }

// neededFormat is the lowest whose readers would neither restore nor resume it wrongly.
func (m *Manifest) neededFormat() int {
	if len(shareGroupsOf(m.Groups)) > 0 {
		return FormatShareGroups
	}
	if m.NotAtomic() != "" || m.isCut() && !m.Complete() || slices.ContainsFunc(m.Topics, Topic.transactional) {
		return FormatTransactions
	}
	return Format
}

// Totals are the sums of all partitions.
func (m *Manifest) Totals() (partitions int, batches, bytes int64) {
	for _, t := range m.Topics {
		partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			batches, bytes = batches+p.Batches, bytes+p.Bytes
		}
	}
	return partitions, batches, bytes
}

// topic finds a topic by its id.
func (m *Manifest) topic(id string) (Topic, bool) {
	i := slices.IndexFunc(m.Topics, func(t Topic) bool { return t.ID == id })
	if i < 0 {
		return Topic{}, false
	}
	return m.Topics[i], true
}

// DecodeManifest reads a manifest or a plan.
func DecodeManifest(b []byte) (m Manifest, err error) {
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("manifest of a backup: %w", err)
	}
	if m.Format != Format && m.Format != FormatTransactions && m.Format != FormatShareGroups {
		return m, fmt.Errorf("manifest of a backup has format %d, this binary supports up to %d: run a newer one", m.Format, FormatShareGroups)
	}
	if a := m.Atomicity; a != nil && a.Atomic != (a.Reason == "") {
		return m, fmt.Errorf("manifest of a backup: atomic is %v, with the reason %.300q", a.Atomic, a.Reason)
	}
	if !validID(m.ID) || m.ClusterID == "" {
		return m, fmt.Errorf("manifest of a backup: id %.50q of cluster %.50q", m.ID, m.ClusterID)
	}
	if err := checkGaps(slices.Concat(m.Gaps, m.Unrepaired)); err != nil {
		return m, fmt.Errorf("manifest of backup %s: %w", m.ID, err)
	}
	names, ids := make(map[string]bool), make(map[string]bool)
	for _, t := range m.Topics {
		if err := t.check(m.Complete()); err != nil {
			return m, fmt.Errorf("manifest of backup %s: topic %.300q: %w", m.ID, t.Name, err)
		}
		if names[t.Name] || ids[t.ID] {
			return m, fmt.Errorf("manifest of backup %s: topic %.300q is there twice", m.ID, t.Name)
		}
		names[t.Name], ids[t.ID] = true, true
	}
	for _, g := range m.Groups {
		for _, o := range g.Offsets {
			if o.Offset < 0 || o.Partition < 0 || !names[o.Topic] {
				return m, fmt.Errorf("manifest of backup %s: group %.300q: %s/%d at %d", m.ID, g.Group, o.Topic, o.Partition, o.Offset)
			}
		}
	}
	return m, nil
}

func (t Topic) check(complete bool) error {
	if !validTopic(t.Name) || !validTopicID(t.ID) || t.ReplicationFactor < 1 {
		return fmt.Errorf("id %.50q, replication factor %d", t.ID, t.ReplicationFactor)
	}
	if n := len(t.Partitions); n < 1 || n > maxPartitions {
		return fmt.Errorf("%d partitions", n)
	}
	for i, p := range t.Partitions {
		if p.Start < 0 || p.End < p.Start || p.Bytes < 0 || p.Batches < 0 || p.Objects < 0 || p.MaxProducerID < -1 {
			return fmt.Errorf("partition %d: %+v does not fit", i, p)
		}
		if complete != isSum(p.Part) {
			return fmt.Errorf("partition %d: its part is %.80q", i, p.Part)
		}
	}
	return nil
}

// validTopic is Kafka's rule; names become parts of no path, all the same.
func validTopic(name string) bool {
	const legal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return name != "" && len(name) <= 249 && name != "." && name != ".." && strings.Trim(name, legal) == ""
}

func validTopicID(id string) bool {
	u, err := uuid.Parse(id)
	return err == nil && u.String() == id
}

func validID(id string) bool {
	t, err := time.Parse(idLayout, id)
	return err == nil && t.Format(idLayout) == id
}

func isSum(s string) bool {
	return len(s) == 64 && strings.Trim(s, "0123456789abcdef") == ""
}

// encode is how documents are written.
func encode(doc any) ([]byte, error) {
	b, err := json.MarshalIndent(doc, "", " ")
	if err == nil && len(b) > maxDocument {
		err = errors.New("the backup is too large: back up fewer topics at a time")
	}
	return append(b, '\n'), err
}
