package testcluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

const (
	enableTiering  = "remote.storage.enable=true "
	disableTiering = "remote.storage.enable=false remote.log.delete.on.disable=true "
)

// configChanges parses "name=value name=", in which an empty value deletes.
func configChanges(settings string) (changes []kadm.AlterConfig) {
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		changes = append(changes, change(name, value))
	}
	return changes
}

func alterResult(rs kadm.AlterConfigsResponses, err error) error {
	if err != nil {
		return err
	}
	return explain(rs[0])
}

func (s *sharded) alterSettings(topic, settings string) error {
	return alterResult(s.admin.AlterTopicConfigs(s.t.Context(), configChanges(settings), topic))
}

func (s *sharded) putKey(key, value string) {
	s.t.Helper()
	_, err := s.etcd.Put(s.t.Context(), "/raftsman/test/"+key, value)
	mustSucceed(s.t, err)
}

func TestTieredSettingsAreValidated(t *testing.T) {
	t.Parallel()
	s, ctx := startTiered(t, 1), t.Context()
	create := func(topic, settings string) error {
		config := make(map[string]*string)
		for _, c := range configChanges(settings) {
			config[c.Name] = c.Value
		}
		r, err := s.admin.CreateTopic(ctx, 1, 1, config, topic)
		return explain(kadm.AlterConfigsResponse{Err: err, ErrMessage: r.ErrMessage})
	}
	refused := func(err error, want string) {
		t.Helper()
		if !errors.Is(err, kerr.InvalidConfig) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want INVALID_CONFIG with %q", err, want)
		}
	}
	mustSucceed(t, create("t", enableTiering)) // at the first attempt
	mustSucceed(t, create("plain", ""))
	for settings, want := range map[string]string{
		"cleanup.policy=delete,compact":                     "cannot be compacted",
		"local.retention.ms=-1":                             "keeps more than retention.ms",
		"retention.bytes=5 local.retention.bytes=6":         "keeps more than retention.bytes",
		"local.retention.ms=5 remote.copy.lag.ms=6":         "exceeds the local retention of 5",
		"retention.bytes=5 remote.copy.lag.bytes=6":         "exceeds the local retention of 5",
		"local.retention.ms=5 remote.log.copy.disable=true": "does not apply",
	} {
		refused(create("new", enableTiering+settings), want)
		refused(s.alterSettings("t", settings), want)
		refused(alterResult(s.admin.ValidateAlterTopicConfigs(ctx, configChanges(settings), "t")), want)
		mustSucceed(t, alterResult(s.admin.AlterTopicConfigsState(ctx, configChanges(settings), "plain")))
		refused(s.alterSettings("plain", enableTiering), want)
	}
	testwait.For(t, "the offsets topic", func() error { return s.admin.FindGroupCoordinators(ctx, "g").Error() })
	refused(s.alterSettings("__consumer_offsets", enableTiering+"cleanup.policy=delete"), "internal")
	if err := alterResult(s.admin.AlterBrokerConfigs(ctx, configChanges("log.cleanup.policy=compact"))); !strings.Contains(fmt.Sprint(err), "tiered topic t ") {
		t.Errorf("compaction by default: %v", err)
	}
	refused(s.alterSettings("t", "remote.storage.enable=false"), "remote.log.delete.on.disable")
	refused(s.alterSettings("t", "remote.storage.enable="), "remote.log.delete.on.disable")
	refused(alterResult(s.admin.AlterTopicConfigsState(ctx, configChanges("retention.ms=5"), "t")), "remote.log.delete.on.disable")
	mustSucceed(t, s.alterSettings("t", "remote.storage.enable= remote.log.delete.on.disable=true"))
	if got := valuesOf[cluster.Topic](s.sharded, "topics/t")[0]; got.Config["remote.storage.enable"] != "false" || got.TieringEpoch != 2 {
		t.Errorf("after disabling: %+v", got)
	}
	setAll(t, s.admin, "log.cleanup.policy", "compact")
}

func TestIneffectiveTieringStaysAlterable(t *testing.T) {
	t.Parallel()
	var store string
	s := startSharded(t, 1, func(cfg *node.Config) { cfg.TieredStorage = store })
	for _, topic := range []string{"a", "b"} {
		s.putKey("topics/"+topic, `{"partitions":1,"replication_factor":1,"config":{"remote.storage.enable":true}}`)
		testwait.For(t, "the topic", func() error { return s.alterSettings(topic, "cleanup.policy=compact") })
	}
	mustSucceed(t, s.alterSettings("a", "remote.storage.enable="))
	s.Stop(1)
	store = t.TempDir()
	s.Restart(1)
	testwait.For(t, "the store", func() error { return s.alterSettings("a", enableTiering+"cleanup.policy=delete") })
	mustSucceed(t, s.alterSettings("b", "retention.ms=5"))
}

func TestTieringIsDisabledAndEnabledAgain(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("t", 1)
	s.writeCold("t", 3)
	mustSucceed(t, s.alterSettings("t", disableTiering))
	disabled, err := cluster.Encode(valuesOf[cluster.Topic](s.sharded, "topics/t")[0])
	mustSucceed(t, err)
	first := s.written["t"][0] - 2*segmentRecords
	logStart := func() (offset int) {
		testwait.For(t, "the log start", func() error {
			starts, err := s.admin.ListStartOffsets(t.Context(), "t")
			offset = int(starts["t"][0].Offset)
			return errors.Join(err, starts.Error())
		})
		return offset
	}
	testwait.True(t, "the objects to go", func() bool { return len(s.objects("t", "")) == 0 })
	start := logStart()
	if start < first || start >= s.written["t"][0] {
		t.Fatalf("the log starts at %d of %d", start, s.written["t"][0])
	}
	mustSucceed(t, s.alterSettings("t", enableTiering))
	s.writeCold("t", 3)

	// A leader with the earlier settings, such as one that etcd does not reach, discards nothing.
	s.putKey("topics/t", strings.Replace(string(disabled), `"config":{`, `"config":{"retention.bytes":"65000",`, 1))
	testwait.True(t, "retention under those settings", func() bool { return logStart() > start })
	// Retention takes several steps, so the log start may still rise.
	if left := s.recordsUpTo("t", string(valueOf("t", 0, s.written["t"][0]-1)), kgo.ReadUncommitted()); len(left) < 3*segmentRecords {
		t.Fatalf("%d records are left from offset %d", len(left), logStart())
	}
}
