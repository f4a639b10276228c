package config

import (
	"testing"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestProtectionNeedsItsLevel(t *testing.T) {
	protected, protect := map[string]string{DeletionProtection: "true"}, Change{Ops: []Op{{Set, DeletionProtection, "true"}}}
	disable := Change{Ops: []Op{{Set, DeleteTopicEnable, "false"}}}
	for _, level := range []int{featurelevel.Protection - 1, featurelevel.Protection} {
		b, works := Brokers{{Source: DynamicDefaultBroker, Level: level}}, level == featurelevel.Protection
		_, err := b.AlterTopic(nil, protect)
		expect.That(err == nil, b.CheckTopic(protected) == nil, disable.CheckLevel(level) == nil).Is(t, works, works, works)
		expect.That(DeletionDisabled(map[string]string{DeleteTopicEnable: "false"}, level)).Is(t, works)
		_, err = b.AlterTopic(protected, Change{Ops: []Op{{Set, "retention.ms", "1"}}}) // it was put into etcd by hand
		expect.NoError(t, err)
	}
}

func TestOnlyItsNameEndsProtection(t *testing.T) {
	b := Brokers{{Source: DynamicDefaultBroker, Level: featurelevel.Protection}}
	stays := func(value string, c Change, want bool) {
		t.Helper()
		next, err := b.AlterTopic(map[string]string{DeletionProtection: value}, c)
		expect.That(Protected(next), err).Is(t, want, nil)
	}
	stays("true", Change{Replace: true}, true)
	stays("yes", Change{}, true)
	stays("FALSE", Change{}, false)
	stays("true", Change{Replace: true, Ops: []Op{{Set, DeletionProtection, "false"}}}, false)
	stays("true", Change{Ops: []Op{{Delete, DeletionProtection, ""}}}, false)

	next, err := b.AlterBroker(map[string]string{DeleteTopicEnable: "false", "num.partitions": "2"}, Change{Replace: true})
	expect.That(DeletionDisabled(next, featurelevel.Protection), len(next), err).Is(t, true, 1, nil)
}
