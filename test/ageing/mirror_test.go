//go:build ageing

package ageing

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// createMirror mirrors a new topic and group of the source. All three have the name r.mirrored.
func (r *round) createMirror() {
	r.step("fill a topic at the source", 0, func(ctx context.Context) error {
		adm := kadm.NewClient(r.source)
		_, err := adm.CreateTopic(ctx, 1, 1, nil, r.mirrored)
		var offsets kadm.Offsets
		offsets.AddOffset(r.mirrored, 0, 1, -1)
		return errors.Join(ignore(kerr.TopicAlreadyExists, err),
			r.source.ProduceSync(ctx, &kgo.Record{Topic: r.mirrored, Value: make([]byte, 16<<10)}).FirstErr(),
			adm.CommitAllOffsets(ctx, r.mirrored, offsets))
	})
	r.step("create a mirror", 1, func(ctx context.Context) error {
		if r.callMirror(ctx, "", nil) == nil {
			return nil // an earlier attempt succeeded
		}
		return r.callMirror(ctx, "", object{"from": r.sourceBrokers, "topics": []string{r.mirrored}})
	})
}

// endMirror promotes and deletes the mirror. It forces the promotion, which otherwise takes ten seconds.
func (r *round) endMirror() {
	r.step("copy a record and an offset", 1, func(ctx context.Context) error {
		offsets, err := r.adm.FetchOffsets(ctx, r.mirrored)
		return errors.Join(err, expect(offsets[r.mirrored][0].At == 1, "the group has %v", offsets))
	})
	r.step("promote a mirror", 1, func(ctx context.Context) error { return r.callMirror(ctx, "/promote", object{"force": true}) })
	r.step("delete a mirror", 1, func(ctx context.Context) error {
		refused := r.callMirror(ctx, "/delete", object{})
		keys, err := r.etcd.Get(ctx, etcdPrefix+"mirrors/"+r.mirrored)
		if err != nil || keys.Count == 0 {
			return err
		}
		return errors.Join(errors.New("the mirror's key is left"), refused)
	})
}

func (r *round) callMirror(ctx context.Context, path string, in any) error {
	return r.request(ctx, r.admin, r.url("/mirrors/"+r.mirrored+path), in, nil)
}
