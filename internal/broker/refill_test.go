package broker

import (
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// TestRefillFitsTheLog: a request of a restore may bring more than a file of the log
// holds, here 1 MiB, but no batch that is larger.
func TestRefillFitsTheLog(t *testing.T) {
	a := startAlone(t)
	defer func() {
		if err := a.stop(); err != nil {
			t.Error(err)
		}
	}()
	p := a.parts[0]
	if err := p.Restorer().Begin(5, 0); err != nil {
		t.Fatal(err)
	}
	const most = 1<<20 - replica.EntryOverhead
	if err := p.Restorer().Fill(5, fuzzBatch(300, 5000), most); !errors.Is(err, partition.ErrRefillData) {
		t.Errorf("a batch of 1.5 MB: %v", err)
	}
	var batches []byte
	for i := range int64(5) {
		b := record.Batch(fuzzBatch(100, 5000))
		b.SetBaseOffset(100 * i)
		batches = append(batches, b...)
	}
	if err := p.Restorer().Fill(5, batches, most); err != nil {
		t.Errorf("batches of together 2.5 MB: %v", err)
	}
	if r, err := p.Restorer().Progress(); err != nil || r.Next != 500 {
		t.Errorf("%+v, %v", r, err)
	}
}
