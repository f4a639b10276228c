package operator

import "testing"

// A partition had four records when it lost its majority, and the survivor had two of them.
func TestRecoveryKeepsWhatTheSurvivorHad(t *testing.T) {
	for next, allowed := range []bool{false, false, true, true, true} {
		topic := topic{records: map[position]string{{0, 0}: "a", {0, 1}: "b", {0, 2}: "c", {0, 3}: "d"}, survived: map[int32]int64{0: 2}}
		at := position{0, int64(next)}
		if err := topic.acknowledge(at, "new"); (err == nil) != allowed || allowed && len(topic.records) != next+1 {
			t.Errorf("next offset %d: %v, and the ledger has %v", next, err, topic.records)
		}
		if topic.acknowledge(at, "again") == nil {
			t.Errorf("offset %d may be given out twice after the recovery", next)
		}
	}
}
