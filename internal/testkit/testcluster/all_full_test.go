package testcluster

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestFullNodeIsUnreadyOnlyWhileAnotherHasRoom(t *testing.T) {
	t.Parallel()
	disks := []*fillableDir{{FS: vfs.OS}, {FS: vfs.OS}, {FS: vfs.OS}}
	o := startOperated(t, 3, func(cfg *node.Config) {
		cfg.FS, cfg.KafkaGatewayAddr = nearlyFull{disks[cfg.NodeID-1]}, "127.0.0.1:0"
		cfg.MinFreeDisk = 512 << 20
	})
	o.createTopic("t", 1)
	await := func(id int32, path string, want int, text string) {
		t.Helper()
		testwait.True(t, path+" to say "+text, func() bool {
			status, says := o.probe(t, id, path)
			return status == want && strings.Contains(says, text)
		})
	}
	disks[0].full.Store(true)
	disks[1].full.Store(true)
	await(1, "/readyz", http.StatusServiceUnavailable, "not ready: the disk is nearly full")
	disks[2].full.Store(true)
	for id := range int32(3) {
		await(id+1, "/readyz", http.StatusOK, "ready, although the disk is nearly full")
	}

	o.Stop(1)
	o.Restart(1)
	await(1, "/startupz", http.StatusOK, "")
	_, err := kadm.NewClient(o.Client(kgo.SeedBrokers(o.Member(1).Node.KafkaGatewayAddr()))).DeleteTopic(t.Context(), "t")
	mustSucceed(t, err)

	disks[2].full.Store(false)
	await(1, "/readyz", http.StatusServiceUnavailable, "nearly full")
	o.Stop(3)
	await(1, "/readyz", http.StatusOK, "nearly full")
}

// nearlyFull leaves a full disk a little less than the default of --min-free-disk.
type nearlyFull struct{ *fillableDir }

func (f nearlyFull) Free(string) (uint64, error) {
	if f.full.Load() {
		return 400 << 20, nil
	}
	return 100 << 30, nil
}
