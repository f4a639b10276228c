package txnstate

import "testing"

func TestLateMarkerSparesNewerTransaction(t *testing.T) {
	var s State
	older, newer := Transaction{ProducerID: 7, Number: 1}, Transaction{ProducerID: 7, Number: 2}
	s.Extend(newer, 0, 0)
	if _, store, err := s.Finish(Marker{Transaction: older, Commit: true}, 0); store || err != nil {
		t.Errorf("the older transaction's marker: store %t, error %v", store, err)
	}
	if m, store, err := s.Finish(Marker{Transaction: newer, Commit: true}, 0); !m.Commit || !store || err != nil {
		t.Errorf("the open transaction's marker: %+v, store %t, error %v", m, store, err)
	}
}

func TestRepeatedMarkerIsNotStored(t *testing.T) {
	var s State
	m := Marker{Transaction: Transaction{ProducerID: 7, Number: 1}, Commit: true}
	s.Extend(m.Transaction, 0, 0)
	stored, store, err := s.Finish(m, 0)
	if !store || err != nil {
		t.Fatalf("the first marker: store %t, error %v", store, err)
	}
	s.Close(stored, 1)
	if _, store, err := s.Finish(m, 0); store || err != nil {
		t.Errorf("the repeated marker: store %t, error %v", store, err)
	}
}
