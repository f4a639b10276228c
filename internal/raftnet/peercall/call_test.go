package peercall_test

import (
	"context"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

type point struct {
	X, Y int
	Tags []string
}

var (
	doubleCall  = peercall.JSONCall[point, int](peercall.KindCount)
	pointNotice = peercall.JSONNotice[point](peercall.KindDisk)

	errNegative = errors.New("negative")
)

func handleDouble(_ int32, p point) (int, error) {
	if p.X < 0 {
		return 0, errNegative
	}
	return 2 * p.X, nil
}

func expectError(t *testing.T, err error, prefix string) {
	t.Helper()
	if err == nil || !strings.HasPrefix(err.Error(), prefix) {
		t.Errorf("got %v, want an error that begins with %q", err, prefix)
	}
}

func TestKindsAreDistinct(t *testing.T) {
	numbers := map[byte]bool{}
	names := map[string]bool{}
	for _, kind := range peercall.Table {
		if kind.Number < raftnet.FirstUserKind || numbers[kind.Number] || names[kind.Name] {
			t.Errorf("%d %s: the number or the name is taken", kind.Number, kind.Name)
		}
		numbers[kind.Number] = true
		names[kind.Name] = true
	}
}

func TestCallReturnsResponsesAndErrors(t *testing.T) {
	net := &peertest.Loopback{From: 7}
	expect.That(doubleCall.Do(t.Context(), net, 2, point{})).Is(t, 0, raftnet.ErrNoHandler)

	doubleCall.Handle(net, handleDouble)
	expect.That(doubleCall.Do(t.Context(), net, 2, point{X: 21})).Is(t, 42, nil)
	expect.That(doubleCall.Do(t.Context(), net, 2, point{X: -1})).Is(t, 0, errNegative)
	for _, payload := range []string{"", "{", `{"X":"1"}`, "{}{}"} {
		_, err := net.Deliver(doubleCall.Kind.Number, []byte(payload))
		expectError(t, err, "malformed count request from node 7")
	}

	silent := peertest.CallFunc(func(context.Context, int32, byte, []byte) ([]byte, error) { return nil, nil })
	_, err := doubleCall.Do(t.Context(), silent, 2, point{})
	expectError(t, err, "malformed count response from node 2")
}

// modeRecorder notes how a call is registered and sent.
type modeRecorder struct {
	peertest.Loopback
	waiting bool
	class   raftnet.Class
}

func (r *modeRecorder) HandleWaiting(byte, func(int32, []byte) ([]byte, error)) { r.waiting = true }

func (r *modeRecorder) Call(_ context.Context, _ int32, class raftnet.Class, _ byte, _ []byte) ([]byte, error) {
	r.class = class
	return []byte("0"), nil
}

func TestTableChoosesTheConnection(t *testing.T) {
	f := func(kind peercall.Kind, class raftnet.Class, waiting bool) {
		t.Helper()
		var net modeRecorder
		call := peercall.JSONCall[point, int](kind)
		call.Handle(&net, handleDouble)
		_, err := call.Do(t.Context(), &net, 2, point{})
		expect.That(net.class, net.waiting, err).Is(t, class, waiting, nil)
	}
	f(peercall.KindEcho, raftnet.Control, false)
	f(peercall.KindCount, raftnet.Bulk, false)
	f(peercall.KindDeadLetters, raftnet.Bulk, true)
}

func TestDeclarationMustMatchTheTable(t *testing.T) {
	panics := func(declare func()) (panicked bool) {
		defer func() { panicked = recover() != nil }()
		declare()
		return false
	}
	expect.That(panics(func() { peercall.JSONCall[int, int](peercall.KindDisk) })).Is(t, true)
	expect.That(panics(func() { peercall.JSONNotice[int](peercall.KindCount) })).Is(t, true)
}

func TestMalformedNoticeIsDropped(t *testing.T) {
	net := &peertest.Loopback{From: 7}
	var received []int
	pointNotice.Handle(net, func(from int32, p point) { received = append(received, int(from), p.X) })
	net.Send(2, pointNotice.Kind.Number, []byte(`{"X":1,"Y":"2"}`))
	pointNotice.Send(net, point{X: 3}, 2)
	expect.That(reflect.DeepEqual(received, []int{7, 3})).Is(t, true)
}

// A notice is encoded once for all its recipients, and nothing but its codec allocates.
func TestMessagesAddNoAllocation(t *testing.T) {
	notice := peercall.NewNotice(peercall.KindOrphans, peercall.Bytes())
	call := peercall.NewCall(peercall.KindFetch, peercall.Bytes(), peercall.Bytes())
	var net peertest.Loopback
	received := 0
	notice.Handle(&net, func(int32, []byte) { received++ })
	call.Handle(&net, func(_ int32, request []byte) ([]byte, error) { return request, nil })
	ctx := t.Context()
	payload := make([]byte, 1<<10)
	allocations := testing.AllocsPerRun(1, func() {
		received = 0
		notice.Send(&net, payload, 2, 3, 4)
		_, _ = call.Do(ctx, &net, 2, payload) // the handler never fails
	})
	expect.That(allocations, received).Is(t, 0.0, 3)
}

func TestEmptyIgnoresAnyPayload(t *testing.T) {
	_, err := peercall.Empty().Decode([]byte("a field of a later version"))
	expect.NoError(t, err)
}

// The golden files have the content of compressed messages. These are the bytes of one that a released node sends.
func TestCompressedMessageOfAnEarlierVersion(t *testing.T) {
	payload, err := hex.DecodeString("000900f6ff22746578742d31220a0300")
	expect.NoError(t, err)
	expect.That(peercall.CompressedJSON[string]().Decode(payload)).Is(t, "text-1", nil)
}

// Any payload is either refused, or reaches the handler as a value that survives another trip.
func FuzzHandle(f *testing.F) {
	codecs := []peercall.Codec[point]{peercall.JSON[point](), peercall.CompressedJSON[point]()}
	for _, codec := range codecs {
		payload, err := codec.Encode(point{X: 1, Y: -2, Tags: []string{"a"}})
		expect.NoError(f, err)
		f.Add(payload)
		f.Add(payload[:len(payload)/2])
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		for _, codec := range codecs {
			var net peertest.Loopback
			var received *point
			peercall.NewCall(peercall.KindCount, codec, codec).Handle(&net, func(_ int32, p point) (point, error) {
				received = &p
				return p, nil
			})
			response, err := net.Deliver(peercall.KindCount.Number, payload)
			if (err == nil) != (received != nil) {
				t.Fatalf("the handler got %v, and the result is %v", received, err)
			}
			if err != nil {
				continue
			}
			again, err := codec.Decode(response)
			if err != nil || !reflect.DeepEqual(again, *received) {
				t.Errorf("%+v comes back as %+v, %v", *received, again, err)
			}
		}
	})
}
