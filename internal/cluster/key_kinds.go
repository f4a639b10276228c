package cluster

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// keyKind is a key below the cluster's prefix or, if it ends in a slash, a directory of keys.
type keyKind string

// The kinds that code outside keyKinds treats specially.
const (
	kindUnknown    keyKind = ""
	kindDeleted    keyKind = "deleted/"
	kindTopic      keyKind = "topics/"
	kindShard      keyKind = "shards/"
	kindAssignment keyKind = "assignments/"
	kindWish       keyKind = "config/nodes/"
	kindOp         keyKind = "ops/"
	kindUser       keyKind = "users/"
	kindNode       keyKind = "nodes/"
	kindCandidate  keyKind = "leader/"

	kindRebalance    keyKind = "config/rebalance"
	kindBrokerConfig keyKind = "config/brokers/"
	kindQuota        keyKind = "quotas/"
	kindLogout       keyKind = "logouts/"
)

// keySpec declares a kind of key.
type keySpec struct {
	kind keyKind
	// parse reads the part after a directory into k, and reports whether it is well formed. It is nil
	// for a single key.
	parse   func(k *parsedKey, rest string) bool
	restore restoreRule
	field   viewField
}

// restoreRule says what a restore of the metadata writes to a kind of key.
type restoreRule int

const (
	restoreMerged    restoreRule = iota + 1 // a value that the restorer derives from all nodes' views
	restoreNewest                           // the value in the newest view
	restoreLastValid                        // the last valid value in the newest view
	restoreNothing                          // the key belongs to a live node, or to the restore itself
)

// keyKinds declares every key that is part of a View. A restore writes keys in this order, so that
// the counters, which must never go back, come first.
var keyKinds = []keySpec{
	{"level", nil, restoreMerged, viewField{putLevel, func(d *draft, _ parsedKey) { d.next.Level = Level{} }}},
	{"producer-ids", nil, restoreMerged, counterField(func(v *View) *Counter { return &v.ProducerIDs })},
	{"replica-ids", nil, restoreMerged, counterField(func(v *View) *Counter { return &v.ReplicaIDs })},
	{"node-ids", nil, restoreMerged, counterField(func(v *View) *Counter { return &v.NodeIDs })},
	{kindDeleted, parseName, restoreMerged, mapField(func(v *View, k parsedKey) (*map[string]Tombstone, string) { return &v.Deleted, k.name }, loadTombstone)},
	{kindTopic, parseValid(ValidateTopicName), restoreMerged, viewField{putTopic, func(d *draft, k parsedKey) { d.next.Topics.Delete(k.name) }}},
	{kindShard, parseID, restoreMerged, mapField(func(v *View, k parsedKey) (*map[int32]RaftGroup, int32) { return &v.Shards, k.id }, loadShard)},
	{kindAssignment, parsePartition, restoreMerged, viewField{putAssignment, func(d *draft, k parsedKey) { d.next.Assignments.Delete(k.tp) }}},

	{kindWish, parseID, restoreNewest, strictField(func(v *View, k parsedKey) (*map[int32]NodeWish, int32) { return &v.Wishes, k.id }, loadWish)},
	{kindRebalance, nil, restoreNewest, viewField{putRebalance, func(d *draft, _ parsedKey) { d.next.Rebalance = Rebalance{} }}},
	{kindBrokerConfig, parseBroker, restoreNewest, strictField(func(v *View, k parsedKey) (*map[int32]BrokerConfig, int32) { return &v.Configs, k.id }, loadBrokerConfig, "config")},
	{groupConfigs, parseEscaped, restoreNewest, strictField(func(v *View, k parsedKey) (*map[string]GroupConfig, string) { return &v.GroupConfigs, k.name }, loadGroupConfig, "config")},
	{kindOp, parseValid(ValidateOpID), restoreMerged, mapField(func(v *View, k parsedKey) (*map[string]Op, string) { return &v.Ops, k.name }, loadOp)},
	{keyTieredStorage, nil, restoreLastValid, valueField(func(v *View) *TieredStorage { return &v.TieredStorage }, decodeTieredStorage)},
	{keyStoreSigns, nil, restoreLastValid, valueField(func(v *View) *StoreSigns { return &v.StoreSigns }, decodeStoreSigns)},
	{KeyStoreClaim, nil, restoreLastValid, valueField(func(v *View) *string { return &v.StoreClaim }, decodeStoreClaim)},
	{kindMirror, parseValid(ValidateMirrorName), restoreLastValid, viewField{putMirror, func(d *draft, k parsedKey) { delete(writable(d, &d.next.Mirrors), k.name) }}},

	{"security", nil, restoreLastValid, viewField{putSecurity, func(d *draft, _ parsedKey) { d.next.Security = nil }}},
	{"security-enforced", nil, restoreLastValid, valueField(func(v *View) **bool { return &v.enforced }, func(it item) (*bool, error) { return new(string(it.value) != "false"), nil })},
	{keySecurityRestored, nil, restoreLastValid, valueField(func(v *View) **SecurityRestored { return &v.securityRestored }, decodeSecurityRestored)},
	{kindUser, parseUser, restoreLastValid, mapField(func(v *View, k parsedKey) (*map[string]auth.User, string) { return &v.users, k.name }, loadUser).then(resetPolicy)},
	{"acls/", parseAny, restoreLastValid, aclsField().then(resetPolicy)},
	{kindQuota, parseEntity, restoreLastValid, mapField(func(v *View, k parsedKey) (*map[auth.Entity]auth.Limits, auth.Entity) { return &v.quotas, k.entity }, loadQuota).then(resetPolicy)},
	{kindLogout, parseName, restoreLastValid, logoutsField().then(resetPolicy)},

	{"meta", nil, restoreNothing, valueField(func(v *View) **Meta { return &v.Meta }, decodeMeta)},
	{"frozen", nil, restoreNothing, valueField(func(v *View) **Freeze { return &v.Halt }, func(it item) (*Freeze, error) { return decodeFreeze(it.value), nil })},
	{kindNode, parseID, restoreNothing, mapField(func(v *View, k parsedKey) (*map[int32]Node, int32) { return &v.Nodes, k.id }, loadNode)},
	{kindCandidate, parseName, restoreNothing, viewField{putCandidate, func(d *draft, k parsedKey) { delete(writable(d, &d.next.Candidates), k.name) }}.then(findWinner)},
	{"status/", parseID, restoreNothing, statusField()},
	{"status-pages/", parsePage, restoreNothing, pagesField().then(markRepaged)},
}

// parsedKey is a key with the values in its name. Its kind says which of them are set.
type parsedKey struct {
	keySpec
	order  int    // its kind's position in keyKinds; unknown keys come last
	id     int32  // of a node or a shard
	page   int32  // of a node's status
	name   string // a topic, topic id, consumer group, user, ACL id, operation id or lease
	tp     TopicPartition
	entity auth.Entity
}

// parseKey parses a key below the cluster's prefix. A malformed key is of kindUnknown.
func parseKey(rel string) parsedKey {
	if rel == "acls" {
		rel = "acls/" // an ACL without an id still counts, because it may be a deny
	}
	for i, spec := range keyKinds {
		if rest, ok := strings.CutPrefix(rel, string(spec.kind)); ok {
			if k := (parsedKey{keySpec: spec, order: i}); spec.parse == nil && rest == "" || spec.parse != nil && spec.parse(&k, rest) {
				return k
			}
		}
	}
	return parsedKey{order: len(keyKinds)}
}

func parseAny(k *parsedKey, rest string) bool {
	k.name = rest
	return true
}

func parseName(k *parsedKey, rest string) bool { return parseAny(k, rest) && rest != "" }

func parseValid(validate func(string) error) func(*parsedKey, string) bool {
	return func(k *parsedKey, rest string) bool { return parseAny(k, rest) && validate(rest) == nil }
}

// parseEscaped accepts only the canonical escaping, so that a name has one key.
func parseEscaped(k *parsedKey, rest string) bool {
	name, err := url.PathUnescape(rest)
	return err == nil && url.PathEscape(name) == rest && parseName(k, name)
}

func parseUser(k *parsedKey, rest string) bool {
	return parseEscaped(k, rest) && auth.CheckUserName(k.name) == nil
}

func parseEntity(k *parsedKey, rest string) (ok bool) {
	k.entity, ok = auth.ParseEntity(rest)
	return ok
}

func parseID(k *parsedKey, rest string) (ok bool) {
	k.id, ok = parseInt32(rest)
	return ok && k.id > 0
}

func parseBroker(k *parsedKey, rest string) bool { return rest == "default" || parseID(k, rest) }

func parsePage(k *parsedKey, rest string) (ok bool) {
	node, page, _ := strings.Cut(rest, "/")
	k.page, ok = parseInt32(page)
	return ok && k.page >= 0 && k.page <= statusPages && parseID(k, node)
}

func parsePartition(k *parsedKey, rest string) bool {
	topic, number, _ := strings.Cut(rest, "/")
	index, ok := parseInt32(number)
	k.tp = TopicPartition{topic, index}
	return ok && index >= 0 && index < MaxPartitions && ValidateTopicName(topic) == nil
}

// parseInt32 accepts only the canonical spelling: no plus sign and no leading zero.
func parseInt32(s string) (int32, bool) {
	n, err := strconv.ParseInt(s, 10, 32)
	return int32(n), err == nil && strconv.FormatInt(n, 10) == s
}
