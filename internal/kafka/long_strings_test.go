package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// overlongGroup is a backend with a name that no response can hold.
type overlongGroup struct{ *memBackend }

func (overlongGroup) ListGroups(_ backend.GroupClient, _ *kmsg.ListGroupsRequest, done func([]kmsg.ListGroupsResponseGroup, tagged.Coverage, error)) {
	done([]kmsg.ListGroupsResponseGroup{{Group: strings.Repeat("g", MaxString+1)}}, tagged.Coverage{}, nil)
}

func TestNamesAreNeverShortened(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Backend = overlongGroup{o.Backend.(*memBackend)} })
	c := r.dial()
	c.send(kmsg.NewPtrListGroupsRequest(), 4)
	c.closed()
	if resp := ask[*kmsg.MetadataResponse](r.dial(), kmsg.NewPtrMetadataRequest(), 9); len(resp.Brokers) == 0 {
		t.Error("the server no longer names a broker")
	}
}
