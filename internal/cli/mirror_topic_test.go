package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestMirroredTopicBeforeAndAfterPromotion(t *testing.T) {
	clitest.ClearEnv(t)
	old := testcluster.Start(t, 1, nil)
	source := old.Brokers()[0]
	target := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.KafkaGatewayAddr = "127.0.0.1:0" }).Member(1).Node
	t.Setenv("RAFTSMAN_HTTP", target.HTTPAddr())
	await := func(line, want string) (out string) {
		t.Helper()
		testwait.For(t, line, func() error {
			text, errs, _ := typed(t.Context(), line)
			if out = strings.Join(strings.Fields(text), " "); !strings.Contains(out, want) {
				return fmt.Errorf("no %q in %s%s", want, text, errs)
			}
			return nil
		})
		return out
	}
	expectLine(t, 0, "", "topic create orders -p 1 --brokers "+source)
	expectLine(t, 0, "", "mirror create old --from "+source)
	await("mirror status old", "partitions 1 copying")
	await("topic describe orders", "mirrored read-only until promoted")
	await("topic describe orders -o json --brokers "+target.KafkaGatewayAddr(), `"mirrored": true`)

	// The settings of a share group that has not started are still known after the source has failed.
	const setting = "share.auto.offset.reset=earliest"
	expectLine(t, 0, "", "group config set later share.auto.offset.reset=latest")
	expectLine(t, 0, "", "group config set later "+setting+" --brokers "+source)
	await("mirror status old", setting)
	old.Stop(1)
	expectLine(t, 0, "", "mirror promote old --force --timeout 3m", setting)
	await("mirror status old -o json", `"source_error": "`)
	await("mirror status old", setting)
	expectLine(t, 0, "", "group config set later "+setting)
	await("mirror status old -o json", `"findings": []`)
	await("mirror status old --partitions", "orders 0 1 promoted 0 0 0 - -")
	if out := await("topic describe orders -o json", `"end": 0`); strings.Contains(out, "mirrored") {
		t.Errorf("a promoted topic is described as %s", out)
	}
}

func TestRefusedWritesNameTheMirror(t *testing.T) {
	clitest.ClearEnv(t)
	source := testcluster.Start(t, 1, nil).Brokers()[0]
	t.Setenv("RAFTSMAN_HTTP", testcluster.Start(t, 1, nil).Member(1).Node.HTTPAddr())
	expectLine(t, 0, "", "topic create orders -p 1 --brokers "+source)
	expectLine(t, 0, "a\n", "produce orders --brokers "+source)
	expectLine(t, 0, "", "mirror create east --from "+source)
	testwait.True(t, "the copy", func() bool {
		out, _, _ := typed(t.Context(), "topic describe orders -o json")
		return strings.Contains(out, `"end": 1`)
	})
	const why = "mirror east: the topic is mirrored"
	expectLine(t, 3, "b\n", "produce orders", why)
	expectLine(t, 3, "", "topic trim orders --before end --yes", why)
}
