//go:build system

package system

import (
	"context"
	byteorder "encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

// The sizes of the resources in these scenarios.
const (
	httpPlaces      = 64
	httpConnections = 64
)

const (
	recordsPath = "/raftsman.v1.RecordService/"
	searchPath  = "/api/dashboard/search"
)

var fewHTTPPlaces = []string{"--http-max-requests", fmt.Sprint(httpPlaces)}

func TestNeighboursHTTP(t *testing.T) {
	runNeighbours(t,
		atHTTPLimit(neighbourScenario{name: "long-polls", direct: "http-waiting", gateway: "http-waiting", prepare: createIdleTopic, flood: pollForLong}),
		atHTTPLimit(neighbourScenario{name: "blocked-writes", direct: "http-requests", gateway: "http-requests", nodes: 3, prepare: createDeadTopic, flood: writeInVain}),
		atHTTPLimit(neighbourScenario{name: "slow-uploads", direct: "http-requests", gateway: "http-requests", flood: uploadSlowly(recordsPath+"Produce", 4*httpPlaces, 100_000)}),
		atHTTPLimit(neighbourScenario{name: "idle-streams", direct: "http-streams", gateway: "http-streams", prepare: createIdleTopic, flood: streamIdly}),
		atHTTPLimit(neighbourScenario{name: "slow-checks", direct: "http-control", gateway: "http-control", flood: uploadSlowly("/grpc.health.v1.Health/Check", 2*httpPlaces, 1000)}),
		neighbourScenario{name: "leaked-connections", direct: "http-connections", openFiles: 16 * httpConnections, flood: leakHTTP(2 * httpConnections), also: operatorRoutes},
		neighbourScenario{name: "leaked-gateway-connections", gateway: "http-connections", openFiles: 16 * httpConnections, flood: leakHTTP(8 * httpConnections), also: operatorRoutes},
		neighbourScenario{name: "silent-connections", direct: "http-newcomers", openFiles: 16 * httpConnections, flood: connectSilentlyOverHTTP, also: operatorRoutes},
		neighbourScenario{
			name: "slow-readers", direct: "http-readers", gateway: "http-readers", nodeFlags: []string{"--memory-limit", "512MiB"},
			prepare: createLargeRecords, flood: consumeSlowly,
			also: []tenantOperation{webOperation("HTTP fetch of 3 MB", recordsPath+"Fetch", topicBody(`"maxRecords":1`), `"records"`)},
		},
		neighbourScenario{name: "scrapes", direct: "http-scrapes", flood: repeat("/metrics", ""), also: []tenantOperation{webOperation("scrape", "/metrics", "", "raftsman_")}},
	)
}

func TestNeighboursConsoleAndRegistry(t *testing.T) {
	search := fmt.Sprintf(`{"topic":%q,"limit":1}`, tenantTopic)
	lookUp := "/registry/subjects/" + tenantSubject
	padded := `{"schema":"\"string\""}` + strings.Repeat(" ", 100_000)
	check := "/registry/compatibility/subjects/" + tenantSubject + "/versions"
	runNeighbours(t,
		neighbourScenario{
			name: "viewers", direct: "console-viewers", gateway: "console-viewers", flood: repeat("/api/dashboard/events", ""),
			also: []tenantOperation{webOperation("console", "/api/dashboard/state", "", "cluster")},
		},
		neighbourScenario{
			name: "searches", direct: "console-searches", gateway: "console-searches", prepare: createIdleTopic,
			flood: repeat(searchPath, topicBody(`"follow":true`)), also: []tenantOperation{webOperation("search", searchPath, search, `"record"`)},
		},
		neighbourScenario{
			name: "slow-schemas", direct: "registry-memory", flood: uploadSlowly(lookUp, 32, 4<<20),
			also: []tenantOperation{webOperation("large look-up", lookUp, padded, `"id"`)},
		},
		neighbourScenario{
			name: "schema-checks", direct: "registry-parsing", gateway: "registry-parsing", flood: repeat(check, wideSchema("Wide")),
			also:     []tenantOperation{webOperation("check", check, `{"schema":"\"bytes\""}`, "is_compatible")},
			twoCores: true,
		},
		neighbourScenario{
			name: "schema-listings", direct: "registry-listings", gateway: "registry-listings", prepare: registerWideSchemas, flood: repeat("/registry/schemas", ""),
			also:     []tenantOperation{webOperation("list schemas", "/registry/schemas", "", tenantSubject)},
			twoCores: true,
		},
		neighbourScenario{
			name: "schema-changes", direct: "registry-changes", gateway: "registry-changes", flood: registerEndlessly,
			also: []tenantOperation{{"register", func(ctx context.Context, a *tenant) error {
				return a.expect(ctx, newSubjectPath(), `{"schema":"\"string\""}`, `"id"`)
			}}},
		},
	)
}

var operatorRoutes = []tenantOperation{
	webOperation("probe", "/readyz", "", "ready"),
	webOperation("health", "/health.json", "", "{"),
}

// atHTTPLimit gives a scenario few places. Its tenant also polls, streams and is the operator.
func atHTTPLimit(sc neighbourScenario) neighbourScenario {
	sc.nodeFlags = fewHTTPPlaces
	sc.gatewayFlags = fewHTTPPlaces
	poll := fmt.Sprintf(`{"topic":%q,"position":{"edge":"EDGE_END"},"maxWait":"0.3s"}`, tenantTopic)
	sc.also = append([]tenantOperation{
		webOperation("HTTP long poll", recordsPath+"Fetch", poll, `"next"`),
		webOperation("health check", "/grpc.health.v1.Health/Check", "{}", "SERVING"),
		{"HTTP stream", streamOverHTTP},
	}, operatorRoutes...)
	return sc
}

func webOperation(name, path, body, want string) tenantOperation {
	return tenantOperation{name, func(ctx context.Context, a *tenant) error { return a.expect(ctx, path, body, want) }}
}

const streamType = "application/connect+json"

// enveloped is the body of a stream's request.
func enveloped(message string) string {
	return string(byteorder.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))) + message
}

func streamOverHTTP(ctx context.Context, a *tenant) error {
	body := enveloped(fmt.Sprintf(`{"topic":%q,"text":true,"position":{"offset":%d},"maxRecords":1}`, tenantTopic, a.end))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+a.http+recordsPath+"Consume", strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", streamType)
	resp, err := a.web.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && !strings.Contains(string(text), "over HTTP") {
		return fmt.Errorf("%s: %.300q", resp.Status, text)
	}
	return err
}

// topicBody is a request about the neighbour's topic.
func topicBody(fields string) string { return fmt.Sprintf(`{"topic":%q,%s}`, neighbourTopic, fields) }

func createIdleTopic(s *neighbourStage) { s.createTopic(neighbourTopic, 1) }

func createDeadTopic(s *neighbourStage) {
	s.createTopic(neighbourTopic, 1, 3)
	s.Node(3).MustKill()
}

func createLargeRecords(s *neighbourStage) {
	createIdleTopic(s)
	c := s.operator(s.t.Context())
	defer c.Close()
	for range 2 {
		if _, err := c.produce(produceOf(neighbourTopic, noProducer, 3_000_000)); err != nil {
			s.t.Fatal(err)
		}
	}
}

// httpCrowd is crowd with a connection for each attempt.
func (n *neighbour) httpCrowd(workers int, narrow bool, work func(ctx context.Context, c net.Conn)) {
	n.crowd(workers, func(ctx context.Context, worker int) {
		c, err := n.dialer(worker, narrow).DialContext(ctx, "tcp", n.http)
		if err != nil {
			return
		}
		context.AfterFunc(ctx, func() { c.Close() })
		work(ctx, c)
	})
}

// httpHead is the head of a connection's only request: a GET if it has no body.
func (n *neighbour) httpHead(path, contentType string, length int) string {
	method := http.MethodPost
	if length == 0 {
		method = http.MethodGet
	}
	return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: %s/1.0\r\nConnection: close\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n",
		method, path, n.http, n.id, contentType, length)
}

// exchange sends a text, and discards what arrives until the connection ends.
func exchange(c net.Conn, text string) {
	if _, err := io.WriteString(c, text); err == nil {
		_, _ = io.Copy(io.Discard, c)
	}
}

func (n *neighbour) callAgainAndAgain(workers int, path, contentType, body string) {
	request := n.httpHead(path, contentType, len(body)) + body
	n.httpCrowd(workers, false, func(_ context.Context, c net.Conn) { exchange(c, request) })
}

func repeat(path, body string) func(*neighbour) {
	return func(n *neighbour) { n.callAgainAndAgain(2*httpPlaces, path, "application/json", body) }
}

// These two ask for twice the working and the waiting places.
func pollForLong(n *neighbour) {
	n.callAgainAndAgain(4*httpPlaces, recordsPath+"Fetch", "application/json", topicBody(`"maxWait":"20s"`))
}

func writeInVain(n *neighbour) {
	n.callAgainAndAgain(4*httpPlaces, recordsPath+"Produce", "application/json", topicBody(`"records":[{"valueText":"x"}]`))
}

func streamIdly(n *neighbour) {
	n.callAgainAndAgain(2*httpPlaces, recordsPath+"Consume", streamType, enveloped(topicBody(`"text":true`)))
}

// uploadSlowly sends bodies just fast enough to arrive in time.
func uploadSlowly(path string, workers, length int) func(*neighbour) {
	piece := strings.Repeat(" ", length/120)
	return func(n *neighbour) {
		n.httpCrowd(workers, false, func(ctx context.Context, c net.Conn) {
			_, err := io.WriteString(c, n.httpHead(path, "application/json", length))
			for err == nil && linger(ctx, slowTick) {
				_, err = io.WriteString(c, piece)
			}
		})
	}
}

// leakHTTP uses each connection once, and forgets it.
func leakHTTP(connections int) func(*neighbour) {
	return func(n *neighbour) {
		request := strings.Replace(n.httpHead("/healthz", "text/plain", 0), "Connection: close\r\n", "", 1)
		n.httpCrowd(connections, false, func(_ context.Context, c net.Conn) { exchange(c, request) })
	}
}

func connectSilentlyOverHTTP(n *neighbour) {
	n.httpCrowd(2*httpConnections, false, func(_ context.Context, c net.Conn) { exchange(c, "") })
}

func consumeSlowly(n *neighbour) {
	body := enveloped(topicBody(`"text":false`))
	request := n.httpHead(recordsPath+"Consume", streamType, len(body)) + body
	n.httpCrowd(32, true, func(ctx context.Context, c net.Conn) {
		_, err := io.WriteString(c, request)
		for err == nil && linger(ctx, slowTick) {
			_, err = io.CopyN(io.Discard, c, 2000)
		}
	})
}

// wideSchema is the body of a request with a schema that takes a while to parse.
func wideSchema(name string) string {
	var fields []string
	for i := range 200 {
		fields = append(fields, fmt.Sprintf(`{"name":"f%d","type":"int"}`, i))
	}
	return fmt.Sprintf(`{"schema":%q}`, `{"type":"record","name":"`+name+`","fields":[`+strings.Join(fields, ",")+`]}`)
}

// registerWideSchemas makes a listing take a while.
func registerWideSchemas(s *neighbourStage) {
	for i := range 100 {
		if _, err := webCall(s.t.Context(), s.web, "http://"+s.direct.http+newSubjectPath(), wideSchema(fmt.Sprint("Wide", i))); err != nil {
			s.t.Fatal(err)
		}
	}
}

var subjectsMade atomic.Int64

func newSubjectPath() string {
	return fmt.Sprintf("/registry/subjects/subject-%d/versions", subjectsMade.Add(1))
}

func registerEndlessly(n *neighbour) {
	const body = `{"schema":"\"string\""}`
	n.httpCrowd(2*httpPlaces, false, func(_ context.Context, c net.Conn) {
		exchange(c, n.httpHead(newSubjectPath(), "application/json", len(body))+body)
	})
}
