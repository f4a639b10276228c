//go:build ageing

package ageing

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// tiered are the settings of a topic that evicts its records at once.
var tiered = map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1")}

// readEvicted reads the round's topic and the lasting one from tiered storage.
func (r *round) readEvicted() {
	for _, topic := range []string{r.name, lasting} {
		r.step("read evicted records", 1, func(ctx context.Context) error {
			starts, startsErr := r.adm.ListStartOffsets(ctx, topic)
			local, err := r.adm.ListLocalLogStartOffsets(ctx, topic)
			local.Each(func(p kadm.ListedOffset) {
				err = errors.Join(err, expect(p.Offset > starts[topic][p.Partition].Offset, "nothing is evicted: %+v", p))
			})
			if err := errors.Join(err, startsErr, starts.Error()); err != nil {
				return err
			}
			client, err := r.connect(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
			if err != nil {
				return err
			}
			defer client.Close()
			return client.PollFetches(ctx).Err()
		})
	}
}

// measureStore fails if a directory is removed meanwhile.
func (c *cluster) measureStore(u usage) error {
	return fs.WalkDir(os.DirFS(c.store), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			u.add(storeDirs, name, 1)
		} else {
			u.add(objects, name, 1)
		}
		return err
	})
}

// findSegments returns an error if the store has more than its marker and one sign.
func (c *cluster) findSegments() error {
	u := make(usage)
	err := c.measureStore(u)
	return errors.Join(err, expect(u.total(objects) == 2, "%d objects are left:%s", u.total(objects), grownMost(objects, nil, u)))
}
