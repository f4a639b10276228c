package group

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// keySeal is followed by a mirror's name. The value has version 0 and the other fields of a Seal.
	// Kafka does not use the number.
	keySeal = 10000
	// sealCheck is how often a machine with seals looks for those that are over.
	sealCheck = time.Second
)

// ErrSealed refuses a deletion or a TxnCommit for a sealed topic. A TxnCommit gets it for no other reason.
var ErrSealed = kerr.PolicyViolation

// A Seal says that a switch has frozen the offsets of a mirror's topics. The cluster's metadata lists these
// topics from Epoch and Revision on. A coordinator with older metadata goes by the mirror's patterns.
type Seal struct {
	Mirror   string   `json:"mirror"`
	Epoch    int64    `json:"epoch"`
	Revision int64    `json:"revision"`
	Topics   []string `json:"topics,omitempty"`
	Exclude  []string `json:"exclude,omitempty"`
}

// After reports whether the seal is newer than a state of the metadata.
func (s Seal) After(epoch, revision int64) bool {
	return s.Epoch > epoch || s.Epoch == epoch && s.Revision > revision
}

// SealRequest stores a seal, unless its mirror has a newer one. The response is a *SealResponse.
type SealRequest struct {
	kmsg.OffsetCommitRequest // unused
	Seal                     Seal
}

// SealResponse without an error says that the seal and all earlier commits are in the log.
type SealResponse struct {
	kmsg.OffsetCommitResponse
	ErrorCode int16
	// Producers have offsets of sealed topics in an open transaction. No others can get any, so a deposed
	// coordinator misses none.
	Producers []int64
}

// seals are the seals of a machine, by mirror.
type seals struct {
	enforced map[string]Seal // from the request on
	stored   map[string]Seal // in the log
	check    timer
}

func (m *Machine) seal(w waiter, s Seal) {
	if have, ok := m.seals.stored[s.Mirror]; ok && !s.After(have.Epoch, have.Revision) {
		m.reply(w, &SealResponse{Producers: m.sealedProducers()})
		return
	}
	if have := m.seals.enforced[s.Mirror]; have.After(s.Epoch, s.Revision) {
		s = have
	}
	m.seals.enforced[s.Mirror] = s
	m.timers.set(&m.seals.check, m.now.Add(sealCheck))
	m.writeSeal(s.Mirror, s.value(), func(err error) {
		if err != nil {
			m.reply(w, &SealResponse{ErrorCode: refusal(err).Code})
			return
		}
		m.seals.stored[s.Mirror] = s
		m.reply(w, &SealResponse{Producers: m.sealedProducers()})
	})
}

// liftSeals deletes the seals that are over.
func (m *Machine) liftSeals() {
	for _, name := range slices.Sorted(maps.Keys(m.seals.enforced)) {
		m.timers.set(&m.seals.check, m.now.Add(sealCheck))
		s := m.seals.enforced[name]
		if m.cfg.SealOver == nil || !m.cfg.SealOver(s) {
			continue
		}
		delete(m.seals.enforced, name)
		m.writeSeal(name, nil, func(err error) {
			delete(m.seals.stored, name)
			if _, replaced := m.seals.enforced[name]; err != nil && !replaced {
				m.seals.enforced[name] = s
				m.timers.set(&m.seals.check, m.now.Add(sealCheck))
			}
		})
	}
}

func (m *Machine) writeSeal(mirror string, value []byte, done func(error)) {
	w := &Write{Records: []Record{{recordKey(keySeal, mirror), value}}, done: done}
	m.queue, m.fx.Writes = append(m.queue, w), append(m.fx.Writes, w)
}

func (s Seal) value() []byte {
	b := kbin.AppendInt64(kbin.AppendInt64(newValue(), s.Epoch), s.Revision)
	return endStruct(appendStrings(appendStrings(b, s.Topics), s.Exclude))
}

func (m *Machine) loadSeal(mirror string, value []byte) error {
	if value == nil {
		delete(m.seals.enforced, mirror)
		delete(m.seals.stored, mirror)
		return nil
	}
	r := reader{src: value, flexible: true}
	if version := r.int16(); version != 0 {
		return fmt.Errorf("seal of mirror %q: unknown version %d", mirror, version)
	}
	s := Seal{mirror, r.int64(), r.int64(), r.strings(), r.strings()}
	r.tags(nil)
	if r.err != nil {
		return fmt.Errorf("seal of mirror %q: %w", mirror, r.err)
	}
	m.seals.enforced[mirror], m.seals.stored[mirror] = s, s
	return nil
}

func (m *Machine) sealed(topic string) bool {
	return m.cfg.Sealed != nil && m.cfg.Sealed(topic, m.seals.enforced)
}

func (m *Machine) sealedProducers() (ids []int64) {
	for id, held := range m.undecided {
		if slices.ContainsFunc(held, func(o heldOffset) bool { return m.sealed(o.topic) }) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// refuseSealed gives an error to the offers of sealed topics. That of a plain commit is retriable, because
// any other makes Java's commitSync throw at once. It is not a coordinator's, which would hold up the whole request.
func (m *Machine) refuseSealed(offers []offer, transactional bool) {
	err, sealed := kerr.UnknownTopicOrPartition, false
	if transactional {
		err = ErrSealed
	}
	for i := range offers {
		if i == 0 || offers[i].topic != offers[i-1].topic {
			sealed = m.sealed(offers[i].topic)
		}
		if sealed {
			offers[i].err = err
		}
	}
}

// refuseIfSealed responds with ErrSealed and returns true if one of the topics is sealed. The request
// is a DeleteGroups or ShareOffsets that would change offsets in them.
func (m *Machine) refuseIfSealed(c call, topics []string) bool {
	i := slices.IndexFunc(topics, m.sealed)
	if i < 0 {
		return false
	}
	resp := Refuse(c.req, ErrSealed)
	message := fmt.Sprintf("Topic %s is sealed for a switch, so its offsets cannot change: finish or cancel raftsman mirror switch first.", topics[i])
	switch resp := resp.(type) {
	case *ShareOffsetsResponse:
		resp.ErrorMessage = &message
	case *kmsg.DeleteGroupsResponse:
		resp.Groups[0].ErrorMessage = &message
	}
	m.reply(c.waiter, resp)
	return true
}
