package differential

import (
	"cmp"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// target is a broker under test.
type target struct {
	addr string
	// loginAddr is a listener with SCRAM.
	loginAddr string
	// settle, if set, waits until the broker has applied the metadata changes that it has acknowledged.
	settle func(*session)
}

// session runs one scenario against a target.
//
// A request is written as "API VERSIONS BODY", such as "Metadata 0-3,12 {Topics: {Topic: @a}}".
// The body is YAML (see fill), in which @ is the scenario's own prefix for names. $v is the version,
// $start a time, and $p1, $m1 and $s1 are the first producer, member and fetch session that a
// response has named. A number can be added, as in $start+5.
type session struct {
	*testing.T
	target
	prefix     string
	start      int64
	conn       net.Conn
	vars       map[string]string
	topicNames map[[16]byte]string
	results    []result
}

// result is a case with its response.
type result struct{ name, response string }

// prefixEnd marks the names that belong to a scenario.
const prefixEnd = "--"

// patience bounds every wait.
const patience = time.Minute

func newSession(t *testing.T, to target, scenario string) *session {
	s := &session{T: t, target: to, prefix: scenario + prefixEnd, start: time.Now().Add(-time.Minute).UnixMilli(), topicNames: make(map[[16]byte]string)}
	s.forget()
	t.Cleanup(s.disconnect)
	return s
}

// forget drops all variables, so that aliases start at 1 again.
func (s *session) forget() { s.vars = map[string]string{"start": fmt.Sprint(s.start)} }

func (s *session) set(name string, value any) { s.vars[name] = fmt.Sprint(value) }

// alias names an id that the broker has chosen.
func (s *session) alias(kind, id string) string {
	for i := 1; ; i++ {
		name := fmt.Sprint(kind, i)
		if known, ok := s.vars[name]; !ok || known == id {
			s.vars[name] = id
			return "$" + name
		}
	}
}

// topicID returns the id of a topic that the session has created, or one that no topic has.
func (s *session) topicID(name string) [16]byte {
	for id, known := range s.topicNames {
		if known == name {
			return id
		}
	}
	id := md5.Sum([]byte(name))
	s.topicNames[id] = name
	return id
}

var variable = regexp.MustCompile(`\$(\w+)([+-]\d+)?`)

func (s *session) expand(text string) string {
	return variable.ReplaceAllStringFunc(strings.ReplaceAll(text, "@", s.prefix), func(match string) string {
		parts := variable.FindStringSubmatch(match)
		value, ok := s.vars[parts[1]]
		if !ok {
			s.Fatalf("%s is not set in %s", match, text)
		}
		if parts[2] == "" {
			return value
		}
		return fmt.Sprint(s.number(value) + s.number(parts[2]))
	})
}

func (s *session) number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	s.check(err)
	return n
}

func (s *session) check(err error) {
	if s.Helper(); err != nil {
		s.Fatal(err)
	}
}

// requests builds a request in each of its versions.
func (s *session) requests(text string) (all []kmsg.Request) {
	s.Helper()
	parts := strings.SplitN(text, " ", 3)
	key, err := keyOf(parts[0])
	s.check(err)
	for span := range strings.SplitSeq(parts[1], ",") {
		first, last, _ := strings.Cut(span, "-")
		for version := s.number(first); version <= s.number(cmp.Or(last, first)); version++ {
			s.set("v", version)
			var body yaml.Node
			req := kmsg.RequestForKey(key)
			if err = yaml.Unmarshal([]byte(s.expand(parts[2])), &body); err == nil {
				err = s.fill(reflect.ValueOf(req).Elem(), body.Content[0])
			}
			if err != nil {
				s.Fatalf("%s: %v", text, err)
			}
			req.SetVersion(int16(version))
			all = append(all, req)
		}
	}
	return all
}

// ask is a case for each version of a request. The fields in hide are not compared.
func (s *session) ask(what, request string, hide ...string) (last kmsg.Response) {
	s.Helper()
	for _, req := range s.requests(request) {
		var text string
		last, text = s.call(req, hide...)
		s.record(req, what, text)
	}
	return last
}

func (s *session) record(req kmsg.Request, what, response string) {
	s.results = append(s.results, result{fmt.Sprintf("%s %d, %s", kmsg.NameForKey(req.Key()), req.GetVersion(), what), response})
}

var errorName = regexp.MustCompile(`\b[A-Z]+(_[A-Z]+)+\b|^closed$`)

// must sends a request that prepares cases, and has to succeed.
func (s *session) must(request string) kmsg.Response {
	s.Helper()
	resp, text := s.call(s.requests(request)[0])
	if errorName.MatchString(text) {
		s.Fatalf("%s: %s", request, text)
	}
	return resp
}

// await repeats a request until its response matches a regular expression.
func (s *session) await(pattern, request string) {
	s.Helper()
	wanted, req := regexp.MustCompile(pattern), s.requests(request)[0]
	testwait.Within(patience).For(s, request, func() error {
		if _, text := s.call(req); !wanted.MatchString(text) {
			return fmt.Errorf("%s, want %s", text, pattern)
		}
		return nil
	})
}

// transient are the errors after which every client sends its request again.
var transient = regexp.MustCompile(`COORDINATOR_LOAD_IN_PROGRESS|COORDINATOR_NOT_AVAILABLE|NOT_COORDINATOR|CONCURRENT_TRANSACTIONS|NOT_LEADER_FOR_PARTITION|LEADER_NOT_AVAILABLE`)

var changesMetadata = setOf("CreateTopics DeleteTopics CreatePartitions AlterConfigs IncrementalAlterConfigs CreateACLs DeleteACLs AlterClientQuotas AlterUserSCRAMCredentials")

// call sends a request until its response is final.
func (s *session) call(req kmsg.Request, hide ...string) (resp kmsg.Response, text string) {
	s.Helper()
	testwait.Within(patience).Holds(func() bool { // an error that lasts is the response
		if produce, ok := req.(*kmsg.ProduceRequest); ok && produce.TransactionID != nil || req.Key() == kmsg.TxnOffsetCommit.Int16() {
			transactionalWrites.Lock()
			defer transactionalWrites.Unlock()
		}
		s.send(req)
		resp, text = s.receive(req, hide...)
		return !transient.MatchString(text)
	})
	if s.settle != nil && changesMetadata[kmsg.NameForKey(req.Key())] {
		s.settle(s)
	}
	return resp, text
}

// transactionalWrites keeps those of parallel scenarios apart. Kafka verifies concurrent ones in one batch, and
// chooses all their error codes by the version of one of them.
var transactionalWrites sync.Mutex

// begin is ask for a request that the broker holds. It uses a connection of its own, and the
// function that it returns waits for the response.
func (s *session) begin(what, request string) (finish func()) {
	s.Helper()
	req, main := s.requests(request)[0], s.conn
	s.conn = nil
	s.send(req)
	own := s.conn
	s.conn = main
	return func() {
		s.disconnect()
		s.conn = own
		_, text := s.receive(req)
		s.record(req, what, text)
	}
}

func (s *session) send(req kmsg.Request) {
	s.Helper()
	var err error
	if s.conn == nil {
		s.conn, err = net.Dial("tcp", s.addr)
		s.check(err)
	}
	s.check(s.conn.SetDeadline(time.Now().Add(patience)))
	_, err = s.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("differential")).AppendRequest(nil, req, 1))
	s.check(err)
}

// receive returns nil and "closed" if the broker closes the connection instead of responding.
func (s *session) receive(req kmsg.Request, hide ...string) (kmsg.Response, string) {
	s.Helper()
	var size uint32
	if err := binary.Read(s.conn, binary.BigEndian, &size); errors.Is(err, os.ErrDeadlineExceeded) {
		s.Fatalf("no response to %s", kmsg.NameForKey(req.Key()))
	} else if err != nil {
		s.disconnect()
		return nil, "closed"
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(s.conn, frame)
	s.check(err)
	resp, body := req.ResponseKind(), frame[4:]
	if req.Key() != kmsg.ApiVersions.Int16() && resp.IsFlexible() {
		body = body[1:]
	} else if req.Key() == kmsg.ApiVersions.Int16() && body[1] == 35 { // UNSUPPORTED_VERSION
		resp.SetVersion(0)
	}
	s.check(resp.ReadFrom(body))
	s.learnTopics(resp)
	text := s.render(reflect.ValueOf(resp).Elem(), setOf(strings.Join(hide, " ")))
	return resp, cmp.Or(strings.ReplaceAll(text, s.prefix, "@"), "ok")
}

func (s *session) learnTopics(resp kmsg.Response) {
	if created, ok := resp.(*kmsg.CreateTopicsResponse); ok {
		for _, t := range created.Topics {
			if t.TopicID != [16]byte{} {
				delete(s.topicNames, s.topicID(t.Topic))
				s.topicNames[t.TopicID] = t.Topic
			}
		}
	}
}

func (s *session) disconnect() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

// topic creates a topic with settings such as "cleanup.policy=compact".
func (s *session) topic(name string, partitions int, settings ...string) {
	s.Helper()
	s.must(fmt.Sprintf("CreateTopics 7 {TimeoutMillis: 60000, Topics: {Topic: %s, NumPartitions: %d, ReplicationFactor: 1, Configs: %s}}", name, partitions, configs(settings...)))
}

func configs(settings ...string) string {
	var items []string
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		items = append(items, fmt.Sprintf("{Name: %s, Value: %q}", name, value))
	}
	return "[" + strings.Join(items, ", ") + "]"
}
