//go:build system

package system

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/httpapi/dashboard"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/testkit/child"
)

// The person who types is in Tokyo, and the node in New York.
const viewerZone, nodeZone = "Asia/Tokyo", "America/New_York"

// TestInputsHaveOneMeaning gives each input of inputs_table_test.go to every interface that takes its kind.
func TestInputsHaveOneMeaning(t *testing.T) {
	s := startInNodeZone(t)
	p := s.adminProfile()
	authorization, err := p.Authorization()
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: tlsOf(t, p)}, Timeout: time.Minute}
	defer client.CloseIdleConnections()
	in := &interfaces{site: s, client: client, authorization: authorization}
	s.fillClock()
	s.admin("topic", "create", "notes", "--partitions", "1")
	s.produceJSON("notes", notes)
	for _, topic := range []string{"dlq.good", "letters", "dlq.compacted --config cleanup.policy=compact"} {
		s.admin(strings.Fields("topic create -p 1 --config " + config.DeadLetterOptIn + "=true " + topic)...)
	}
	s.admin("topic", "create", "dlq.closed", "--partitions", "1")
	in.initial = s.admin("export")

	for _, row := range placeRows {
		in.agree(row.from+" "+row.text, row.want, in.placeReaders(row))
	}
	for _, row := range filterRows {
		in.agree(row.part+" "+row.text, row.want, in.filterReaders(row))
	}
	for _, row := range aclRows {
		in.agree(fmt.Sprint("ACL ", row), row.want, in.aclReaders(row))
	}
	for _, row := range quotaRows {
		in.agree(fmt.Sprint("quota ", row), row.want, in.quotaReaders(row))
	}
	for _, row := range userRows {
		in.agree("user "+row.text, row.want, in.userReaders(row.text))
	}
	for _, row := range deadLetterRows {
		in.agree("dead-letter topic "+row.text, row.want, in.deadLetterReaders(row.text))
	}
	t.Logf("%d inputs, %d readings", in.inputs, in.readings)
}

func startInNodeZone(t *testing.T) *site {
	s := newSite(t, 1)
	s.Node(1).Env = child.Environ("TZ=" + nodeZone)
	s.up(1, "--bootstrap", "--secure")
	return s
}

// fillClock makes the topic clock, whose record at offset N is from N hours after 2026-01-04T00:00Z. It keeps
// the offsets 5 to 71, and the group reader is at its end.
func (s *site) fillClock() {
	var lines strings.Builder
	for hour := range 72 {
		fmt.Fprintf(&lines, `{"value":"%d","timestamp":%d}`+"\n", hour, time.Date(2026, 1, 4, hour, 0, 0, 0, time.UTC).UnixMilli())
	}
	s.admin("topic", "create", "clock", "--partitions", "1", "--config", "retention.ms=forever")
	s.produceJSON("clock", lines.String())
	s.admin("topic", "trim", "clock", "--before", "5", "--yes")
	s.admin("group", "reset", "reader", "--topic", "clock", "--to", "end", "--execute")
}

// interfaces reaches one cluster in all ways.
type interfaces struct {
	*site
	client           *http.Client
	authorization    string
	initial          string // the cluster's export
	inputs, readings int
}

// readings return what an input has meant to each interface, or its refusal.
type readings map[string]func() (meaning string, _ error)

func (in *interfaces) agree(input string, want verdict, all readings) {
	in.inputs++
	for name, read := range all {
		in.readings++
		got, err := read()
		ownParser := name == "HTTP API" // Protobuf's, whose words differ
		switch {
		case want.cause == "" && (err != nil || got != want.meaning):
			in.t.Errorf("%q at the %s: got %q, %v; want %q", input, name, got, err, want.meaning)
		case want.cause != "" && (err == nil || !ownParser && !strings.Contains(err.Error(), want.cause)):
			in.t.Errorf("%q at the %s: got %q, %v; want a refusal with %q", input, name, got, err, want.cause)
		}
	}
}

// command runs in the viewer's zone. An error has only what the command has said.
func (in *interfaces) command(stdin string, args ...string) ([]byte, error) {
	cmd := in.adminCommand(in.t.Context(), args...)
	var said strings.Builder
	cmd.Env = append(cmd.Env, "TZ="+viewerZone, "PASSWORD="+viewerPassword)
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return nil, errors.New(said.String())
	}
	return out, nil
}

type fields = map[string]any

// request is a GET without a body. A response other than 200 or 400 fails the test.
func (in *interfaces) request(path string, body any) ([]byte, error) {
	method, data := http.MethodGet, ""
	if body != nil {
		method = http.MethodPost
		data = jsonText(body)
	}
	req, err := http.NewRequestWithContext(in.t.Context(), method, "https://"+in.HTTP[0]+path, strings.NewReader(data))
	if err != nil {
		in.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", in.authorization)
	resp, err := in.client.Do(req)
	if err != nil {
		in.t.Fatal(err)
	}
	defer resp.Body.Close()
	said, err := io.ReadAll(resp.Body)
	if resp.StatusCode == http.StatusBadRequest {
		refusal := decoded[struct{ Error, Message string }](in.t, said)
		return nil, errors.New(refusal.Error + refusal.Message)
	}
	if err != nil || resp.StatusCode != http.StatusOK {
		in.t.Fatalf("%s %s: status %d, %s, %v", path, data, resp.StatusCode, said, err)
	}
	return said, nil
}

func jsonText(value any) string {
	data, _ := json.Marshal(value) // maps of plain values
	return string(data)
}

func decoded[T any](t *testing.T, data []byte) (value T) {
	t.Helper()
	if err := json.Unmarshal(data, &value); err != nil {
		t.Fatalf("%s: %v", data, err)
	}
	return value
}

// search returns the offsets that the console finds.
func (in *interfaces) search(request fields) (offsets []string, _ error) {
	lines, err := in.request("/api/dashboard/search", request)
	for line := range bytes.Lines(lines) {
		if r := decoded[dashboard.SearchEvent](in.t, line).Record; r != nil {
			offsets = append(offsets, fmt.Sprint(r.Offset))
		}
	}
	return offsets, err
}

// consume returns the offsets that the command prints.
func (in *interfaces) consume(args ...string) (offsets []string, _ error) {
	lines, err := in.command("", append([]string{"consume", "--format", "json"}, args...)...)
	for line := range bytes.Lines(lines) {
		offsets = append(offsets, fmt.Sprint(decoded[struct{ Offset int }](in.t, line).Offset))
	}
	return offsets, err
}

// placeReaders return an offset of the topic clock.
func (in *interfaces) placeReaders(row placeRow) readings {
	flag := row.text
	if row.from == "time" {
		flag = "@" + row.text
	}
	firstOf := func(offsets []string, err error) (string, error) { return append(offsets, "72")[0], err }
	planned := func(args ...string) (string, error) {
		out, err := in.command("", append(args, "--output", "json")...)
		if err != nil {
			return "", err
		}
		return fmt.Sprint(decoded[[]struct{ To int }](in.t, out)[0].To), nil
	}
	typed := func(use func(where string) (string, error)) func() (string, error) {
		return func() (string, error) {
			out, err := in.request("/api/dashboard/place?"+url.Values{"from": {row.from}, "at": {row.text}, "zone": {viewerZone}}.Encode(), nil)
			place := decoded[dashboard.Place](in.t, out)
			if err != nil || place.Problem != "" {
				return "", cmp.Or(err, errors.New(place.Problem))
			}
			return use(place.Where)
		}
	}
	all := readings{
		"command group reset": func() (string, error) { return planned("group", "reset", "reader", "--to="+flag) },
		"command consume":     func() (string, error) { return firstOf(in.consume("clock", "--max=1", "--offset="+flag)) },
		"console's search":    typed(func(where string) (string, error) { return firstOf(in.search(fields{"topic": "clock", "from": where})) }),
		"console's reset": typed(func(where string) (string, error) {
			out, err := in.request("/api/dashboard/reset-group", fields{"group": "reader", "to": where})
			if err != nil {
				return "", err
			}
			return fmt.Sprint(decoded[struct{ Plan []struct{ To int } }](in.t, out).Plan[0].To), nil
		}),
	}
	if row.api {
		all["HTTP API"] = func() (string, error) {
			out, err := in.request("/raftsman.v1.GroupService/ResetGroup", fields{"group": "reader", "topic": "clock", "validateOnly": true, row.from: row.text})
			if err != nil {
				return "", err
			}
			return decoded[struct{ Offsets map[int]string }](in.t, out).Offsets[0], nil
		}
	}
	return all
}

// filterReaders return offsets of the topic notes.
func (in *interfaces) filterReaders(row filterRow) readings {
	joined := func(offsets []string, err error) (string, error) { return strings.Join(offsets, " "), err }
	return readings{
		"command": func() (string, error) { return joined(in.consume("notes", "--"+row.part+"="+row.text)) },
		"console": func() (string, error) { return joined(in.search(fields{"topic": "notes", row.part: row.text})) },
	}
}

// A typedChange is one input in the words of each interface.
type typedChange struct {
	args    []string
	action  string
	body    fields
	section string
	entry   fields
}

// changeReaders return what a change has added to the cluster's export, and then undo it.
func (in *interfaces) changeReaders(c typedChange) readings {
	added := func(_ []byte, refusal error) (string, error) {
		if refusal != nil {
			return "", refusal // a later reading would show what it has stored
		}
		before := strings.Split(in.initial, "\n")
		var words []string
		for line := range strings.SplitSeq(in.admin("export"), "\n") {
			if i := slices.Index(before, line); i >= 0 {
				before = slices.Delete(before, i, i+1)
			} else if strings.HasPrefix(line, " ") || strings.HasPrefix(line, "-") {
				words = append(words, strings.TrimLeft(line, " -"))
			}
		}
		if _, err := in.command(in.initial, "apply", "--file", "-", "--prune", "--yes"); err != nil {
			in.t.Fatal(err)
		}
		return strings.Join(words, ", "), nil
	}
	return readings{
		"command": func() (string, error) { return added(in.command(viewerPassword, c.args...)) },
		"console": func() (string, error) { return added(in.request("/api/dashboard/"+c.action, c.body)) },
		"command apply": func() (string, error) {
			return added(in.command(jsonText(fields{c.section: []fields{c.entry}}), "apply", "--file", "-", "--yes"))
		},
	}
}

func (in *interfaces) aclReaders(row aclRow) readings {
	host := cmp.Or(row.host, "*")
	c := typedChange{
		args:   []string{"acl", "create", "--deny", row.principal, "--operation", row.operation, "--host", host, "--prefixed=" + strconv.FormatBool(row.prefixed)},
		action: "create-acl", section: "acls",
		body: fields{
			"permission": "deny", "principal": row.principal, "operation": row.operation, "host": host,
			"resource_type": row.kind, "resource_name": row.name, "pattern": map[bool]string{false: "literal", true: "prefixed"}[row.prefixed],
		},
		entry: fields{"deny": row.principal, "operation": row.operation, "host": host, "prefixed": row.prefixed, row.kind: row.name},
	}
	if row.kind == "cluster" {
		c.args = append(c.args, "--cluster")
		c.entry["cluster"] = true
	} else {
		c.args = append(c.args, "--"+row.kind, row.name)
	}
	return in.changeReaders(c)
}

func (in *interfaces) quotaReaders(row quotaRow) readings {
	underscored := strings.NewReplacer("-", "_").Replace
	return in.changeReaders(typedChange{
		args:   []string{"quota", "set", "--" + row.part, row.name, "--" + row.limit + "=" + row.value},
		action: "set-quota", body: fields{underscored(row.part): row.name, "limits": fields{underscored(row.limit): row.value}},
		section: "quotas", entry: fields{row.part: row.name, row.limit: row.value},
	})
}

func (in *interfaces) userReaders(name string) readings {
	return in.changeReaders(typedChange{
		args:   []string{"user", "create", name, "--password-stdin"},
		action: "set-user", body: fields{"user": name, "password": viewerPassword},
		section: "users", entry: fields{"name": name, "password-env": "PASSWORD"},
	})
}

func (in *interfaces) deadLetterReaders(topic string) readings {
	setting := fields{config.DeadLetterTopic: topic}
	return in.changeReaders(typedChange{
		args:   []string{"group", "config", "set", "workers", config.DeadLetterTopic + "=" + topic},
		action: "alter-group", body: fields{"group": "workers", "config": setting},
		section: "groups", entry: fields{"name": "workers", "config": setting},
	})
}
