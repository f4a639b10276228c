package peertest

import (
	"bytes"
	"compress/flate"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

// GoldenFile has the samples of the messages that a package declares. Each line has the form
//
//	NUMBER NAME request|response|notice json|deflate|hex PAYLOAD
//
// A deflate payload is shown as the JSON that it contains. Released nodes send these bytes, so nothing
// rewrites the file: add a new field to its sample by hand, and change nothing else.
const GoldenFile = "testdata/peer_messages.txt"

// Golden holds the samples that a test has not checked yet.
type Golden struct {
	t       *testing.T
	samples []sample
}

type sample struct {
	label string // number, name and role
	form  string
	text  string
}

// ReadGolden reads the package's GoldenFile. The test fails unless it checks every sample.
func ReadGolden(t *testing.T) *Golden {
	t.Helper()
	content, err := os.ReadFile(GoldenFile)
	expect.NoError(t, err)
	g := &Golden{t: t}
	for line := range strings.Lines(string(content)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		words := strings.SplitN(strings.TrimSpace(line), " ", 5)
		if len(words) < 4 {
			t.Fatalf("%s has a malformed line: %q", GoldenFile, line)
		}
		g.samples = append(g.samples, sample{label: strings.Join(words[:3], " "), form: words[3], text: strings.Join(words[4:], "")})
	}
	t.Cleanup(func() {
		for _, s := range g.samples {
			t.Errorf("the sample %q in %s was not checked", s.label, GoldenFile)
		}
	})
	return g
}

// CheckCall decodes the next samples of a call's request and response, and returns the values. They must
// have every field set, and encode to the same bytes. Each of notSent has the form "Type: field field".
func CheckCall[Request, Response any](g *Golden, call peercall.Call[Request, Response], notSent ...string) (Request, Response) {
	t := g.t
	t.Helper()
	requestSample := g.take(call.Kind, "request")
	responseSample := g.take(call.Kind, "response")

	var request Request
	var response Response
	var server Loopback
	call.Handle(&server, func(_ int32, received Request) (Response, error) {
		request = received
		return response, nil
	})
	_, err := server.Deliver(call.Kind.Number, requestSample.payload(t))
	expect.NoError(t, err)

	goldenServer := CallFunc(func(_ context.Context, _ int32, _ byte, sent []byte) ([]byte, error) {
		requestSample.compare(t, sent)
		return responseSample.payload(t), nil
	})
	response, err = call.Do(t.Context(), goldenServer, 1, request)
	expect.NoError(t, err)

	// The handler now returns the decoded response, so that it is encoded.
	returned, err := server.Deliver(call.Kind.Number, requestSample.payload(t))
	expect.NoError(t, err)
	responseSample.compare(t, returned)

	requestSample.requireAllFields(t, &request, notSent)
	responseSample.requireAllFields(t, &response, notSent)
	return request, response
}

// CheckNotice is CheckCall for a notice.
func CheckNotice[Message any](g *Golden, notice peercall.Notice[Message], notSent ...string) Message {
	t := g.t
	t.Helper()
	s := g.take(notice.Kind, "notice")

	var message Message
	var receiver Loopback
	notice.Handle(&receiver, func(_ int32, received Message) { message = received })
	_, err := receiver.Deliver(notice.Kind.Number, s.payload(t))
	expect.NoError(t, err)

	notice.Send(SendFunc(func(_ int32, _ byte, sent []byte) { s.compare(t, sent) }), message, 1)
	s.requireAllFields(t, &message, notSent)
	return message
}

// take removes and returns the first sample of a kind in a role.
func (g *Golden) take(kind peercall.Kind, role string) sample {
	g.t.Helper()
	label := fmt.Sprintf("%d %s %s", kind.Number, kind.Name, role)
	i := slices.IndexFunc(g.samples, func(s sample) bool { return s.label == label })
	if i < 0 {
		g.t.Fatalf("%s has no line that begins with %q", GoldenFile, label)
	}
	s := g.samples[i]
	g.samples = slices.Delete(g.samples, i, i+1)
	return s
}

// payload returns the sample as it travels.
func (s sample) payload(t *testing.T) []byte {
	t.Helper()
	switch s.form {
	case "hex":
		payload, err := hex.DecodeString(s.text)
		expect.NoError(t, err)
		return payload
	case "deflate":
		var payload bytes.Buffer
		compressor, err := flate.NewWriter(&payload, flate.DefaultCompression)
		expect.NoError(t, err)
		_, err = io.WriteString(compressor, s.text+"\n")
		expect.NoError(t, err)
		expect.NoError(t, compressor.Close())
		return payload.Bytes()
	}
	return []byte(s.text)
}

// compare fails the test unless a payload is the sample. Compressed bytes may change with Go's version,
// so their content is compared.
func (s sample) compare(t *testing.T, payload []byte) {
	t.Helper()
	got := string(payload)
	switch s.form {
	case "hex":
		got = hex.EncodeToString(payload)
	case "deflate":
		content, err := io.ReadAll(flate.NewReader(bytes.NewReader(payload)))
		expect.NoError(t, err)
		got = strings.TrimSuffix(string(content), "\n")
	}
	if got != s.text {
		t.Errorf("%s has changed:\n got %s\nwant %s", s.label, got, s.text)
	}
}

// requireAllFields fails the test if the sample's decoded value, which root points to, has an unset field.
func (s sample) requireAllFields(t *testing.T, root any, notSent []string) {
	t.Helper()
	if unset := roundtrip.Unset(root, notSent...); len(unset) > 0 {
		t.Errorf("%s: set these fields in %s, or name them as not sent: %s", s.label, GoldenFile, strings.Join(unset, ", "))
	}
}
