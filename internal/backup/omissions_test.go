package backup

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func namesByKind(omissions []Omission) (all string) {
	for _, o := range omissions {
		if o.Kind != nodeSettingsKind && (len(o.Names) > 0 || o.Unread) {
			all += fmt.Sprintf("%s %v; ", o.Kind, o.Names)
		}
	}
	return all
}

func TestOmissionsAreNamed(t *testing.T) {
	t.Parallel()
	ctx, place := t.Context(), tempPlace(t)
	from, into := testcluster.Start(t, 1, nil).Client(), testcluster.Start(t, 1, nil)
	setTimeout := func(client *kgo.Client, group, millis string) {
		settings := clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: group}
		noError(t, settings.Alter(ctx, client, pairs("consumer.session.timeout.ms="+millis), false))
	}
	for _, name := range []string{"a", "b", "c"} {
		noError(t, from.ProduceSync(ctx, &kgo.Record{Topic: name}).FirstErr())
		testwait.For(t, "the group", func() error {
			return kadm.NewClient(from).CommitAllOffsets(ctx, "of-"+name, kadm.Offsets{name: {0: {Topic: name, At: 1}}})
		})
		setTimeout(from, "of-"+name, "50000")
	}
	setBrokers(t, from, "", "num.partitions=7 message.max.bytes=5000")
	quota, err := clientutil.NewQuotaChange("", "batch", "")
	noError(t, errors.Join(err, quota.Set("producer_byte_rate", "1MiB"), quota.Apply(ctx, kadm.NewClient(from))))

	m, err := Create(ctx, place, from, CreateOptions{Topics: []string{"a", "b"}})
	noError(t, err)
	const ofBoth = "topics [c]; groups [of-c]; the settings of groups [of-c]; quotas [client-id batch]; "
	expect.That(namesByKind(m.Omitted)).Is(t, ofBoth+"cluster settings [message.max.bytes=5000 num.partitions=7]; ")

	expect.That(strings.Contains(fmt.Sprint(m.Omitted), "offsets.topic.num.partitions=8 on node 1")).Is(t, true)

	setBrokers(t, into.Client(), "", "num.partitions=7 log.preallocate=true")
	setTimeout(into.Client(), "of-a", "55000")
	var said string
	opts := RestoreOptions{Topics: []string{"a"}, Omitted: func(line string) { said += line }}
	opts.Note = opts.Omitted
	_, err = Restore(ctx, place, m, into.Client(), caller(into), opts)
	expect.That(err, strings.Contains(said, "group of-a keeps consumer.session.timeout.ms=55000")).Is(t, nil, true)
	opts.OverwriteGroups = true
	done, err := Restore(ctx, place, m, into.Client(), caller(into), opts)
	expect.That(err, namesByKind(done.Omitted)).Is(t, nil, ofBoth+"cluster settings [message.max.bytes=5000]; topics [b]; groups [of-b]; the settings of groups [of-b]; ")
	expect.That(strings.Contains(said, "this cluster keeps its cluster settings: log.preallocate=true")).Is(t, true)
	restored := clientutil.GroupConfigs(ctx, into.Client(), []string{"of-a", "of-b"})
	expect.That(fmt.Sprint(restored["of-a"].Own, restored["of-b"].Own)).Is(t, "map[consumer.session.timeout.ms:50000] map[]")
}

func TestOmissionLine(t *testing.T) {
	groups := omit("groups", []string{"z", "a\nb", "z", "m"}, "why")[0]
	expect.That(groups.Line("it", 2)).Is(t, `it leaves out groups: a\x0ab, m and 1 more (-o json) (why)`)
	denied := unlistable("ACLs", kerr.ClusterAuthorizationFailed)[0]
	expect.That(strings.HasPrefix(denied.Line("it", 2), "it could not list all ACLs (CLUSTER_AUTHORIZATION_FAILED")).Is(t, true)
}
