//go:build next

package cluster

import (
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// raised notes in raised/<level>, for good, which version has raised the cluster: a
// key that older programs don't know.
func (b *batch) raised(keys Keys, l Level) error {
	if l.Level < featurelevel.Next {
		return nil
	}
	value, err := Encode(map[string]string{"by": l.Version})
	if err != nil {
		return err
	}
	b.ops = append(b.ops, clientv3.OpPut(fmt.Sprintf("%sraised/%d", keys.base, l.Level), string(value)))
	return nil
}
