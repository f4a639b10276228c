package clientutil

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/share"
)

func FuzzRedriveOf(f *testing.F) {
	for _, op := range []share.Op{share.Redrive, share.Delete} {
		req := Redrive{"jobs", 1, share.Change{Op: op, Redrives: share.Redrives{Count: 1}}.Append(nil)}.Request("g")
		encoded, _ := tagValue(&req.UnknownTags, tagRedrive)
		f.Add(encoded)
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		var req kmsg.AlterShareGroupOffsetsRequest
		req.UnknownTags.Set(tagRedrive, encoded)
		if r, c, err := RedriveOf(&req); err == nil && len(r.Change) > 0 && c.Op != share.Redrive {
			t.Errorf("%+v is accepted", c)
		}
	})
}
