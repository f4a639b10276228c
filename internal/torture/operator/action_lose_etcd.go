package operator

import (
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// loseEtcd deletes the cluster's keys while some steps are in progress. The inspection restores
// them, as health suggests.
func (o *operator) loseEtcd(ctx context.Context) error {
	o.someSteps(ctx)
	etcd, _ := o.Etcd()
	if _, err := etcd.Delete(ctx, o.etcdPrefix(), clientv3.WithPrefix()); err != nil {
		return err
	}
	o.losses.etcd = true
	return violates(remediesWork, o.await(ctx, func(ctx context.Context) error {
		if err := o.followRemedies(ctx); o.losses.etcd {
			return errors.Join(errors.New("health has not led to a restore of the metadata"), err)
		}
		return nil
	}))
}

func (o *operator) restoreMetadata(ctx context.Context) error {
	_, name := o.Etcd()
	err := o.command(ctx, "cluster restore-metadata --cluster %s --yes", name)
	o.losses.etcd = err != nil
	return err
}
