package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/torture"
)

// absence keeps a node down during some steps. It may return after more than a week.
func (o *operator) absence(ctx context.Context) error {
	if err := o.await(ctx, o.findLeftovers); err != nil { // while none is excused
		return violates(noLeftovers, err)
	}
	n := pick(o.rnd, o.Nodes())
	err := o.workWithout(ctx, n, o.rnd.IntN(2) == 0)
	if err == nil && o.rnd.IntN(2) == 0 {
		o.missedAWeek[n.ID()] = true
		err = o.passAWeek(ctx, n.Disk())
	}
	return errors.Join(err, n.Start())
}

// workWithout halts a node, and makes it miss records, some steps and possibly a merge.
func (o *operator) workWithout(ctx context.Context, n torture.Node, hard bool) error {
	o.beginMerge(ctx)
	if err := n.Halt(hard, o.rnd); err != nil {
		return err
	}
	if err := o.exerciseOldPartitions(ctx); err != nil {
		return err
	}
	o.someSteps(ctx)
	return o.exerciseOldPartitions(ctx)
}

// passAWeek dates the tombstones and a halted node's view back by eight days, since even simulated
// days take too long. The controller then lets the tombstones expire.
func (o *operator) passAWeek(ctx context.Context, d torture.Disk) error {
	if err := o.await(ctx, o.expireTombstones); err != nil {
		return violates(noLeftovers, err)
	}
	name := vfs.Join(d.Dir, "view.json")
	view, err := cluster.ReadPicture(d.FS, d.Dir, cluster.Keys{}) // with its change files
	if err == nil {
		view, err = backdate(view, "seen")
	}
	if err != nil {
		return err
	}
	return vfs.WriteSealed(d.FS, name, view)
}

// expireTombstones dates the tombstones back once the running nodes have acted on them. It returns nil
// when none is left.
func (o *operator) expireTombstones(ctx context.Context) error {
	etcd, _ := o.Etcd()
	prefix := o.etcdPrefix() + "deleted/"
	tombstones, err := etcd.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil || len(tombstones.Kvs) == 0 {
		return err
	}
	holders := map[string]torture.Node{}
	for _, n := range o.Nodes() {
		replicas, err := o.replicas(ctx, n)
		if err == nil { // within a week, the kernel makes the removals durable
			err = n.Disk().FS.SyncDir(vfs.Join(n.Disk().Dir, "partitions"))
		}
		if err != nil {
			return err
		}
		for _, r := range replicas {
			holders[prefix+r.TopicID] = n
		}
	}
	for _, kv := range tombstones.Kvs {
		if n := holders[string(kv.Key)]; n != nil {
			return fmt.Errorf("%s has not acted on the tombstone %s", n, kv.Key)
		}
		value, err := backdate(kv.Value, "deleted")
		if err == nil {
			_, err = etcd.Put(ctx, string(kv.Key), string(value))
		}
		if err != nil {
			return err
		}
	}
	return fmt.Errorf("the tombstone %s has not expired", tombstones.Kvs[0].Key)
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
