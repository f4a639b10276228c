package backup

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

func TestRestoreKeepsAFactorUnchosen(t *testing.T) {
	t.Parallel()
	ctx, place := t.Context(), tempPlace(t)
	source := testcluster.Start(t, 1, nil).Client()
	for topic, factor := range map[string]int16{"unchosen": -1, "chosen": 1} {
		_, err := kadm.NewClient(source).CreateTopic(ctx, 1, factor, nil, topic)
		noError(t, err)
	}
	m, err := Create(ctx, place, source, CreateOptions{})
	noError(t, err)
	for nodes, unchosen := range map[int]clientutil.Factor{1: {Replicas: 1, Provisional: true}, 3: {Replicas: 3}} {
		c := testcluster.Start(t, nodes, nil)
		client := c.Client()
		_, err := Restore(ctx, place, m, client, caller(c), RestoreOptions{})
		noError(t, err)
		c.Sync()
		got, err := clientutil.Factors(ctx, client, "unchosen", "chosen")
		noError(t, err)
		if got["unchosen"] != unchosen || got["chosen"] != (clientutil.Factor{Replicas: 1}) {
			t.Errorf("with %d nodes: %+v", nodes, got)
		}
	}
}
