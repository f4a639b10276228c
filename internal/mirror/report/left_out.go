package report

import (
	"fmt"
	"slices"
	"strings"
)

// LeftOut is what the source has, and a mirror does not copy or cannot read. Entries of one kind are together.
// Package leftout computes it.
type LeftOut []Omission

// An Omission is one entry of a LeftOut.
type Omission struct {
	Kind    OmissionKind `json:"kind"`
	Name    string       `json:"name,omitempty"`   // empty in an entry that counts those beyond a limit
	Topics  []string     `json:"topics,omitempty"` // those that the message names
	Count   int          `json:"count"`
	Message string       `json:"message"` // the cause and any remedy, without the name
}

// OmissionKind says what an Omission's name is.
type OmissionKind string

// The values of OmissionKind. The name of a topic's or a group's setting is that of the topic or group.
const (
	OmittedTopic         OmissionKind = "topic"
	OmittedTopicSetting  OmissionKind = "topic_setting"
	OmittedBrokerSetting OmissionKind = "broker_setting"
	OmittedGroup         OmissionKind = "group"
	OmittedGroupSetting  OmissionKind = "group_setting"
	OmittedResource      OmissionKind = "resource" // of another type, such as a subscription to client metrics
	OmittedUser          OmissionKind = "user"
	OmittedACL           OmissionKind = "acl" // the name is its principal
	OmittedAccess        OmissionKind = "access_rule"
	OmittedQuota         OmissionKind = "quota"
	OmittedTransactional OmissionKind = "transactional_id"
	OmittedUnread        OmissionKind = "unread_part"
)

func (k OmissionKind) String() string {
	if k == OmittedACL {
		return "ACL"
	}
	return strings.ReplaceAll(string(k), "_", " ")
}

func (k OmissionKind) counted(n int) string {
	if n == 1 {
		return "1 " + k.String()
	}
	return fmt.Sprintf("%d %ss", n, k)
}

func (l LeftOut) total() (n int) {
	for _, e := range l {
		n += e.Count
	}
	return n
}

// split groups the entries that have the same key, in the order of their first ones.
func (l LeftOut) split(key func(Omission) string) (groups []LeftOut) {
	index := map[string]int{}
	for _, e := range l {
		if _, seen := index[key(e)]; !seen {
			index[key(e)] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[key(e)]] = append(groups[index[key(e)]], e)
	}
	return groups
}

func (l LeftOut) byKind() []LeftOut {
	return l.split(func(e Omission) string { return string(e.Kind) })
}

// Summary counts each kind, such as "2 topics, 1 user".
func (l LeftOut) Summary() string {
	var parts []string
	for _, same := range l.byKind() {
		parts = append(parts, same[0].Kind.counted(same.total()))
	}
	return strings.Join(parts, ", ")
}

// Lines has one line for the entries of a kind that share a message. It counts what is too much for a screen.
func (l LeftOut) Lines() (lines []string) {
	const linesPerKind = 15
	for _, ofKind := range l.byKind() {
		groups := ofKind.split(func(e Omission) string { return e.Message })
		shown := min(len(groups), linesPerKind)
		for _, same := range groups[:shown] {
			lines = append(lines, fmt.Sprintf("left out (%s) %s: %s", same[0].Kind, same.names(), same[0].Message))
		}
		if rest := slices.Concat(groups[shown:]...); len(rest) > 0 {
			lines = append(lines, fmt.Sprintf("left out (%s) %d more: -o json lists them", rest[0].Kind, rest.total()))
		}
	}
	return lines
}

func (l LeftOut) names() string {
	const namesPerLine = 30
	var names []string
	for _, e := range l[:min(len(l), namesPerLine)] {
		if e.Name != "" {
			names = append(names, e.Name)
		}
	}
	if more := l.total() - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return strings.Join(names, ", ")
}
