package group

import (
	"math"
	"slices"
	"strings"
	"time"
)

const (
	// maxName bounds group, member, instance and protocol names: the records
	// and the older versions give their length 16 bits.
	maxName = math.MaxInt16 - 256

	// maxIDPrefix bounds what of a client id or instance id goes into a member id.
	maxIDPrefix = 255

	// maxSubscription bounds the bytes of a member's subscription, so that its record can be stored.
	maxSubscription = 512 << 10
)

// newMemberID returns an unused id that begins with the prefix. It is valid UTF-8, because nodes send
// member ids to each other in JSON.
func (m *Machine) newMemberID(prefix string) string {
	prefix = prefix[:min(len(prefix), maxIDPrefix)]
	return m.cfg.NewMemberID(strings.ToValidUTF8(prefix, ""))
}

// longestOf returns the length of the longest name.
func longestOf(names ...string) (longest int) {
	for _, name := range names {
		longest = max(longest, len(name))
	}
	return longest
}

// encodedSize estimates the bytes of a list of names in a record.
func encodedSize(names []string) (size int) {
	for _, name := range names {
		size += len(name) + 2
	}
	return size
}

// sortedNames returns a sorted copy without repetitions.
func sortedNames(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// isBlank reports whether a string is present, and has only white space.
func isBlank(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func millis(ms int32) time.Duration { return time.Duration(ms) * time.Millisecond }
