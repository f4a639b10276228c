package testcluster

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// webCall is an HTTP request to a secured port.
type webCall struct {
	method string // default GET, or POST with a body
	path   string
	body   string // JSON
	header http.Header
	stream bool // the body is a message of a Connect stream
}

// procedure is a Connect call of a method such as TopicService/ListTopics.
func procedure(method, body string) webCall {
	return webCall{path: "/raftsman.v1." + method, body: body, stream: method == "RecordService/Consume"}
}

// web returns the shared client of a user with a certificate, or of nobody for "".
func (s *secured) web(t *testing.T, user string) *http.Client {
	if s.clients[user] == nil {
		s.clients[user] = &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: s.tlsOf(t, user), ForceAttemptHTTP2: true}}
	}
	return s.clients[user]
}

// open returns a response whose body is closed when the test ends.
func (c webCall) open(t *testing.T, client *http.Client, addr string) *http.Response {
	t.Helper()
	body, kind, method := []byte(c.body), "application/json", http.MethodGet
	if c.stream {
		body, kind = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...), "application/connect+json"
	}
	if len(body) > 0 {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(t.Context(), cmp.Or(c.method, method), "https://"+addr+c.path, bytes.NewReader(body))
	mustSucceed(t, err)
	req.Header.Set("Content-Type", kind)
	for name, values := range c.header {
		req.Header[name] = values
	}
	resp, err := client.Do(req)
	mustSucceed(t, err)
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// do returns the status and the body. Of server-sent events it reads the first, and the error
// that ends a Connect stream becomes the status.
func (c webCall) do(t *testing.T, client *http.Client, addr string) (status int, body string) {
	t.Helper()
	resp := c.open(t, client, addr)
	defer resp.Body.Close()
	if c.stream && resp.StatusCode == http.StatusOK {
		for status == 0 {
			var message string
			message, status = nextMessage(t, resp.Body)
			body += message
		}
		return status, body
	}
	var read bytes.Buffer
	for piece := make([]byte, 32<<10); resp.Header.Get("Content-Type") != "text/event-stream" || !strings.Contains(read.String(), "\n\n"); {
		n, err := resp.Body.Read(piece)
		if read.Write(piece[:n]); err == io.EOF {
			break
		}
		mustSucceed(t, err)
	}
	return resp.StatusCode, read.String()
}

// nextMessage reads from a Connect stream. The status is 0 until the stream ends.
func nextMessage(t *testing.T, stream io.Reader) (message string, status int) {
	t.Helper()
	var head [5]byte
	_, err := io.ReadFull(stream, head[:])
	mustSucceed(t, err)
	text := make([]byte, binary.BigEndian.Uint32(head[1:]))
	_, err = io.ReadFull(stream, text)
	mustSucceed(t, err)
	const endOfStream = 2
	if head[0]&endOfStream == 0 {
		return string(text), 0
	}
	var end struct{ Error struct{ Code string } }
	mustSucceed(t, json.Unmarshal(text, &end))
	statuses := map[string]int{"": http.StatusOK, "unauthenticated": http.StatusUnauthorized, "permission_denied": http.StatusForbidden}
	return string(text), cmp.Or(statuses[end.Error.Code], http.StatusInternalServerError)
}

// wantStatus makes a call as a user, and returns the body.
func (s *secured) wantStatus(t *testing.T, user, addr string, c webCall, want int) string {
	t.Helper()
	status, body := c.do(t, s.web(t, user), addr)
	if status != want {
		t.Errorf("%s as %q: status %d, want %d: %.300s", c.path, user, status, want, body)
	}
	return body
}

// awaitBody repeats a call until its body has a text, because some answers are shared for a moment.
func (s *secured) awaitBody(t *testing.T, user, addr string, c webCall, text string) (body string) {
	t.Helper()
	testwait.For(t, c.path, func() error {
		_, body = c.do(t, s.web(t, user), addr)
		return wantText(body, text)
	})
	return body
}
