package mirror_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestDivergenceBeginsAtTheAbortedTransaction(t *testing.T) {
	d := startDrill(t)
	producer := d.primary.Client(kgo.TransactionalID("shop"))
	d.primary.must(nil, producer.BeginTransaction())
	d.primary.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).First())
	d.standby.status("a", `"open_transactions":1`)
	d.standby.post("a/promote", `{"force":true}`, "promoting")
	d.standby.status("a", `"first_offset":1}]`, `"first_aborted":1`)
	d.primary.must(nil, producer.EndTransaction(t.Context(), kgo.TryCommit))

	// Both logs now have the same length, and opposite markers.
	d.run("", "<nil>")
	d.primary.status("a", `"diverged_at":1`, "raftsman mirror recopy")
	d.refuses(d.primary)
}

func TestMetadataFromBeforeASwitchOpensNothing(t *testing.T) {
	t.Parallel()
	var dir string
	old := startSite(t, 1, func(cfg *node.Config) { dir = cfg.DataDir })
	d := &drill{t: t, primary: old, standby: startSite(t, 1, nil)}
	old.create("a")
	d.standby.mirror("a", old)
	d.standby.status("a", `"copying":1`)
	before := old.get("topics/a")
	d.run("", "<nil>")
	old.Stop(1)
	old.put("topics/a", before)
	old.must(nil, os.Remove(filepath.Join(dir, "view.json"))) // the node would restore the key from it
	old.Restart(1)
	testwait.For(t, "the finding", func() error {
		return contains(old.request(http.MethodGet, "/health.json", ""), "mirror-orphaned", "the log has generation 1")
	})
	d.refuses(old)
	old.put("topics/a", strings.TrimSuffix(before, "}")+`,"mirror":{"state":"promoted","generation":1}}`)
	testwait.For(t, "the topic to be writable", func() error { _, err := old.produce("a", 0); return err })
}
