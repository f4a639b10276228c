package group

import (
	"encoding/binary"
	"regexp"
	"slices"
)

// subscription is shared by the members of a consumer group that subscribe to the same.
type subscription struct {
	key     string
	names   []string // sorted
	pattern *pattern // nil for none
	members int
}

// regex returns the text of the pattern, or "".
func (s *subscription) regex() string {
	if s.pattern == nil {
		return ""
	}
	return s.pattern.text
}

// topics returns the names and the pattern's matches. It may have a name twice, and names that no topic has.
func (s *subscription) topics() []string {
	if s.pattern == nil {
		return s.names
	}
	return slices.Concat(s.names, s.pattern.topics)
}

// includes reports whether a topic is among the names or the pattern's matches.
func (s *subscription) includes(topic string) bool {
	_, found := slices.BinarySearch(s.names, topic)
	if !found && s.pattern != nil {
		_, found = slices.BinarySearch(s.pattern.topics, topic)
	}
	return found
}

// subscriptionKey returns a string that is equal only for equal subscriptions.
func subscriptionKey(names []string, regex string) string {
	var key []byte
	for _, part := range append([]string{regex}, names...) {
		key = binary.AppendUvarint(key, uint64(len(part)))
		key = append(key, part...)
	}
	return string(key)
}

// setSubscription sets a member's subscription, and reports whether that has changed it. The names are
// sorted and distinct. compiled is needed if the group does not have the regular expression yet.
func (g *consumerGroup) setSubscription(x *consumer, names []string, regex string, compiled *regexp.Regexp) bool {
	old := x.subscription
	if old != nil && old.regex() == regex && slices.Equal(old.names, names) {
		return false
	}
	x.subscription = g.acquireSubscription(names, regex, compiled)
	if old != nil {
		g.releaseSubscription(old)
	}
	g.markUnsaved(x, memberRecord)
	return true
}

// acquireSubscription counts one more member of a subscription. It adds the subscription and its pattern if they are new.
func (g *consumerGroup) acquireSubscription(names []string, regex string, compiled *regexp.Regexp) *subscription {
	key := subscriptionKey(names, regex)
	if s := g.subscriptions[key]; s != nil {
		s.members++
		return s
	}
	s := &subscription{key: key, names: names, members: 1}
	g.subscriptions[key] = s
	if regex != "" {
		if g.patterns[regex] == nil {
			g.patterns[regex] = &pattern{text: regex, re: compiled, size: patternSize(regex)}
		}
		s.pattern = g.patterns[regex]
		s.pattern.subscriptions++
	}
	return s
}

// releaseSubscription counts one member less. It removes the subscription and its pattern once they are unused.
func (g *consumerGroup) releaseSubscription(s *subscription) {
	s.members--
	if s.members > 0 {
		return
	}
	delete(g.subscriptions, s.key)
	if s.pattern == nil {
		return
	}
	s.pattern.subscriptions--
	if s.pattern.subscriptions == 0 {
		delete(g.patterns, s.pattern.text)
		g.unsaved.patterns = append(g.unsaved.patterns, s.pattern.text)
	}
}
