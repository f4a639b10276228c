package integrity

import (
	"encoding/json"
	"testing"
)

// TestLastOffsetZero: a segment with the first offset alone may have been let go as any.
func TestLastOffsetZero(t *testing.T) {
	msg, err := json.Marshal(segmentRequest{Last: new(int64)})
	if err != nil {
		t.Fatal(err)
	}
	var r segmentRequest
	if err := json.Unmarshal(msg, &r); err != nil || r.Last == nil {
		t.Errorf("%s says nothing of the last offset (%v)", msg, err)
	}
}
