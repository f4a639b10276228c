package proxy

import (
	"maps"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestEachCustomRouteIsDeclaredAndBuilt(t *testing.T) {
	expect.That(slices.Sorted(maps.Keys(customRoutes))).Is(t, kafka.CustomRoutes())
}
