package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/share"
)

func FuzzRedriveOf(f *testing.F) {
	for _, op := range []share.Op{share.Redrive, share.Delete} {
		change := share.Change{Op: op, Redrives: share.Redrives{Count: 1}}
		req := clientutil.RedriveRequest("g", tagged.Redrive{Topic: "jobs", Partition: 1, Change: change.Append(nil)})
		req.UnknownTags.Each(func(_ uint32, encoded []byte) { f.Add(encoded) })
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		var req kmsg.AlterShareGroupOffsetsRequest
		req.UnknownTags.Set(10002, encoded)
		if r, c, err := redriveOf(&req); err == nil && len(r.Change) > 0 && c.Op != share.Redrive {
			t.Errorf("%+v is accepted", c)
		}
	})
}
