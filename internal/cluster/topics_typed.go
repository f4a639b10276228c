package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"uuid"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/model/config"
)

// typedTopic is a topic's key as an operator puts it. What it leaves out stays as it was. The
// controller rewrites it as a Topic, and until then nodes keep the last valid value.
type typedTopic struct {
	ID                string                     `json:"topic_id"`
	Partitions        *int32                     `json:"partitions"`
	ReplicationFactor *int16                     `json:"replication_factor"`
	Config            map[string]json.RawMessage `json:"config"` // null resets a setting
	Replicas          map[int32][]int32          `json:"replicas"`
	Placed            int32                      `json:"placed"`
	Provisional       bool                       `json:"provisional"`
	Inherited         Defaults                   `json:"inherited"`
	TieringEpoch      int32                      `json:"tiering_epoch"`
	Mirror            *TopicMirror               `json:"mirror"`
	Delete            bool                       `json:"delete"`
}

var errIncomplete = errors.New("the controller has not completed it yet; it never does if the name collides with another, if it has data under an unknown topic_id, or if an earlier put has protected the topic against this change, which a put of {} takes back")

var errUnsized = errors.New(`a new topic needs "partitions" and "replication_factor"`)

var errTypedProtected = fmt.Errorf(`%w: put {} to keep it, or put {"config":{%q:false}} and wait for topic_id before you delete it`, ErrProtected, config.DeletionProtection)

// checkTopicFields is checkFields for a Topic. One with "delete" is left to the controller, even
// if it is complete otherwise.
func checkTopicFields(value []byte) error {
	if hasField(value, "delete") {
		return errors.New(`the controller has not acted on "delete" yet`)
	}
	return checkFields[typedTopic](value)
}

// explainTopic says why a value is no Topic: it is wrong, or the controller will complete it.
func explainTopic(name string, value []byte, last Topic, defaults Defaults, invalid error) error {
	if len(value) > maxValue {
		return invalid
	}
	_, _, err := completeTopic(name, value, last, defaults)
	return cmp.Or(err, errIncomplete)
}

// completeTopic applies a typed value to the last valid one. A new topic has no id yet.
func completeTopic(name string, value []byte, last Topic, defaults Defaults) (t Topic, remove bool, err error) {
	typed, err := parseTopic(value)
	if err != nil {
		return t, false, err
	}
	return typed.apply(name, last, defaults)
}

func parseTopic(value []byte) (typed typedTopic, err error) {
	types := fieldTypes[typedTopic]()
	delete(types, "delete") // only a literal true deletes
	value = canonicalFields(value, types)
	if err := cmp.Or(textio.Unmarshal(value, &typed), checkFields[typedTopic](value), refuseOptions[typedTopic](value)); err != nil {
		return typedTopic{}, fmt.Errorf("%w (the fields are partitions, replication_factor, config, replicas and delete)", err)
	}
	return typed, nil
}

func (typed typedTopic) apply(name string, last Topic, defaults Defaults) (t Topic, remove bool, err error) {
	switch {
	case typed.ID != "" && typed.ID != last.ID:
		return t, false, errors.New("it is incomplete, and its topic_id is not that of a known topic: leave topic_id out")
	case typed.Delete && (last.ID == "" || config.IsInternalTopic(name)):
		return t, false, errors.New("there is no such topic to delete, or it is an internal one")
	case typed.Delete:
		if earlier, _ := typedConfig(last.Config, typed.Config); config.Protected(last.Config) || config.Protected(earlier) {
			return t, false, errTypedProtected
		}
		return last, true, nil
	case last.ID == "" && (typed.Partitions == nil || typed.ReplicationFactor == nil):
		return t, false, errUnsized
	}
	t = last
	t.Partitions, t.ReplicationFactor = *cmp.Or(typed.Partitions, &last.Partitions), *cmp.Or(typed.ReplicationFactor, &last.ReplicationFactor)
	switch {
	case last.ID == "":
		t.Replicas = typed.Replicas
	case t.Partitions < last.Partitions:
		return t, false, fmt.Errorf("%d partitions: the topic has %d, and can't shrink", t.Partitions, last.Partitions)
	case t.Partitions != last.Partitions && config.IsInternalTopic(name):
		return t, false, errors.New("the partitions of an internal topic can't be changed")
	case t.Partitions != last.Partitions && config.IsRegistry(name, last.Config):
		return t, false, errors.New("the schema registry's topic has one partition")
	case t.ReplicationFactor != last.ReplicationFactor:
		return t, false, fmt.Errorf("the replication factor is %d: an operation of kind %s changes it", last.ReplicationFactor, OpReplicationFactor)
	case typed.Replicas != nil && !maps.EqualFunc(typed.Replicas, last.Replicas, slices.Equal):
		return t, false, fmt.Errorf("an operation of kind %s changes replicas", OpMove)
	}
	if typed.ID == "" && typed.ReplicationFactor != nil && t.ReplicationFactor < DefaultReplicas {
		t.Provisional = false // the operator has chosen it
	}
	if t.Config, err = typedConfig(last.Config, typed.Config); err != nil {
		return t, false, err
	}
	if err := config.CheckRegistry(name, last.ID == "", last.Config, t.Config); err != nil {
		return t, false, err
	}
	if err := checkKeepsRecords(name, last, t, defaults); err != nil {
		return t, false, err
	}
	switch m := typed.Mirror; {
	case m == nil, typed.ID != "" && m.Generation < last.Mirror.Generation: // an outdated copy must not undo a switch
	case m.State == TopicPromoted && last.Mirror.State != "":
		t.Mirror.State = TopicPromoted
	case typed.ID == "": // a complete value may be an outdated copy, whose other changes count
		return t, false, errors.New(`"mirror" takes only {"state":"promoted"}, and only on a mirrored topic`)
	}
	t = defaults.remember(t)
	named := t
	named.ID = "any"
	return t, false, cmp.Or(ValidateTopicName(name), named.check())
}

// typedConfig takes numbers, true and false, and units.
func typedConfig(last map[string]string, changes map[string]json.RawMessage) (map[string]string, error) {
	all := make(map[string]string)
	maps.Copy(all, last)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		def, known := config.Topic(name)
		text := string(changes[name])
		if delete(all, name); text == "null" && (known || last[name] != "") {
			continue
		}
		if !known {
			return nil, fmt.Errorf("config: topics have no setting %q%s", name, config.TopicHint(name))
		}
		text, err := settingText(def, changes[name])
		if err != nil {
			return nil, fmt.Errorf("config: %w", err)
		}
		all[name] = text
	}
	return all, nil
}

// RewriteHandWritten completes or converts one value that an operator has put, if there is one, and
// returns the revision of that. Its errors are those of Apply. It is not safe for concurrent use.
func (f *Fenced) RewriteHandWritten(ctx context.Context, v *View) (rev int64, err error) {
	maps.DeleteFunc(f.unsized, func(name string, _ int64) bool { return v.Broken["topics/"+name] != errUnsized.Error() })
	for rel, why := range v.Broken {
		switch why {
		case errIncomplete.Error(), errUnsized.Error(): // an overwritten put may have the size
			rev, err = f.complete(ctx, v, parseKey(rel).name)
		case errMirrorIncomplete.Error(), errNoSource.Error(): // an overwritten put may have the source
			rev, err = f.completeMirror(ctx, v, parseKey(rel).name)
		case errNotCanonical.Error():
			rev, err = f.rewrite(ctx, v, rel)
		}
		if rev > 0 || err != nil {
			return rev, err
		}
	}
	for name, t := range v.Topics.All() {
		if _, broken := v.Broken["topics/"+name]; len(t.Config) == 0 || broken {
			continue
		}
		if v.AwaitsInherited(t) { // StoreInherited needs the revision of the operator's put
			continue
		}
		if plain := withoutUnits(t.Config); plain != nil {
			var b batch
			t.Config = plain
			if err := b.put(f.s.keys.Topic(name), t.ModRevision, t); err != nil {
				return 0, err
			}
			return f.commit(ctx, b, 0)
		}
	}
	return 0, nil
}

// withoutUnits returns nil if no value has a unit.
func withoutUnits(values map[string]string) (plain map[string]string) {
	for name, value := range values {
		if text, err := config.Plain(name, value); err == nil && text != value {
			if plain == nil {
				plain = maps.Clone(values)
			}
			plain[name] = text
		}
	}
	return plain
}

// readAsViewed returns nil if a key has changed since the view. The next view has that change.
func (f *Fenced) readAsViewed(ctx context.Context, v *View, key string) (*mvccpb.KeyValue, error) {
	cur, err := f.s.get(ctx, clientv3.OpGet(key))
	if err != nil || cur.first(0) == nil || cur.first(0).ModRevision > v.Revision {
		return nil, err
	}
	return cur.first(0), nil
}

func (f *Fenced) complete(ctx context.Context, v *View, name string) (int64, error) {
	key := f.s.keys.Topic(name)
	kv, err := f.readAsViewed(ctx, v, key)
	if kv == nil || f.unsized[name] == kv.ModRevision {
		return 0, err
	}
	history, err := f.readHistory(ctx, kv, v.Topics.Get(name), v.Level)
	if err != nil {
		return 0, err
	}
	if _, deleted := v.Deleted[history.last.ID]; deleted {
		history.last = Topic{}
	}
	defaults := v.topicDefaults()
	if revision := history.protectedAt(name, kv, defaults); revision > 0 { // they may have fallen since
		defaults, err = f.defaultsBefore(ctx, v, name, revision)
		if err != nil {
			return 0, err
		}
	}
	earlier, skipped := history.merge(name, defaults)
	typed, malformed := parseTopic(kv.Value)
	t, remove, invalid := typed.after(earlier).apply(name, history.last, defaults)
	if errors.Is(invalid, errUnsized) {
		f.unsized[name] = kv.ModRevision
		f.s.opts.Logger.Error("invalid value in etcd; the topic was not created", "key", key, "revision", kv.ModRevision, "err", invalid)
	}
	if malformed != nil || invalid != nil || t.ID == "" && (v.hasData(name) || v.Collision(name) != nil) {
		return 0, nil
	}
	t = v.topicDefaults().remember(t)
	var b batch
	if t.ID = cmp.Or(t.ID, uuid.New().String()); remove {
		b.delete(key, kv.ModRevision)
		err = b.put(f.s.keys.Deleted(t.ID), 0, f.s.tombstone(v, name, t))
	} else {
		if _, exists := v.Mirrors[t.Mirror.Name]; !exists && t.Mirror.State == TopicPromoted {
			t.Mirror = t.Mirror.Detached()
		}
		t.TieringEpoch = v.TieringEpoch(history.last, t.Config)
		err = b.put(key, kv.ModRevision, t)
	}
	if err != nil {
		return 0, err
	}
	rev, err := f.commit(ctx, b, 0)
	if err == nil && skipped != nil {
		f.s.opts.Logger.Warn("earlier puts of a topic's key may not have been applied", "key", key, "err", skipped, "do", "read the key, and put what is missing")
	}
	return rev, err
}

// hasData reports whether partitions of that name are assigned, and not deleted. A new id would
// orphan their records.
func (v *View) hasData(name string) bool {
	for tp, a := range v.Assignments.All() {
		if _, deleted := v.Deleted[a.TopicID]; tp.Topic == name && !deleted {
			return true
		}
	}
	return false
}
