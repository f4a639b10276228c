package servecmd

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
)

func TestLastWordsNameTheCause(t *testing.T) {
	for _, tc := range []struct {
		err  error
		want string
	}{
		{syscall.EIO, "replace or repair the disk"},
		{syscall.EROFS, "read-only"},
		{syscall.EACCES, "permissions"},
		{etcdmember.ErrFatal, "etcd/"},
		{fmt.Errorf("%w: %w", etcdmember.ErrFatal, syscall.EMFILE), "limit of open files"},
	} {
		if got := lastWords(fmt.Errorf("write: %w", tc.err)); !strings.Contains(got, tc.want) {
			t.Errorf("%v: %s", tc.err, got)
		}
	}
}
