package etcdmember

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/simtest"
)

func TestMain(m *testing.M) { simtest.Main(m) }
