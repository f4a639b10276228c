package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/pace"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/torture"
)

// absence keeps a node down during some steps. It may return after more than a week.
func (o *operator) absence(ctx context.Context) (err error) {
	n, deleted := pick(o.rnd, o.Nodes()), len(o.ledger.deleted)
	if err := n.Halt(o.rnd.IntN(2) == 0, o.rnd); err != nil {
		return err
	}
	if o.someSteps(ctx); o.rnd.IntN(2) == 0 {
		err = o.passAWeek(ctx, n.Disk())
		// The manual allows such a node to keep the files of topics whose tombstones have expired.
		o.ledger.deleted = o.ledger.deleted[:deleted]
	}
	return errors.Join(err, n.Start())
}

// passAWeek dates the tombstones and a halted node's view back by eight days, since even simulated
// days take too long. The controller then lets the tombstones expire.
func (o *operator) passAWeek(ctx context.Context, d torture.Disk) error {
	etcd, _ := o.Etcd()
	tombstones, err := etcd.Get(ctx, o.etcdPrefix()+"deleted/", clientv3.WithPrefix())
	if err != nil {
		return err
	}
	// The running nodes would have had days to act on the tombstones.
	if err := pace.Sleep(ctx, 10*time.Second); err != nil {
		return err
	}
	for _, kv := range tombstones.Kvs {
		value, err := backdate(kv.Value, "deleted")
		if err == nil {
			_, err = etcd.Put(ctx, string(kv.Key), string(value))
		}
		if err != nil {
			return err
		}
	}
	name := vfs.Join(d.Dir, "view.json")
	view, err := vfs.ReadSealed(d.FS, name, 64<<20)
	if err == nil {
		view, err = backdate(view, "seen")
	}
	if err != nil {
		return err
	}
	return cmp.Or(vfs.WriteSealed(d.FS, name, view), pace.Sleep(ctx, 2*time.Second))
}

func backdate(object []byte, field string) (_ []byte, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(object, &fields); err != nil {
		return nil, err
	}
	delete(fields, "crc32c")
	if fields[field], err = json.Marshal(time.Now().AddDate(0, 0, -8)); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}
