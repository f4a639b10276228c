package clientutil

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/replica/partition"
)

func TestSealedPhrase(t *testing.T) {
	if !strings.Contains(partition.ErrSealed.Error(), sealedPhrase) || strings.Contains(partition.ErrMirrored.Error(), sealedPhrase) {
		t.Errorf("%q must tell a sealed partition from a mirrored one", sealedPhrase)
	}
}
