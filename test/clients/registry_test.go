package clients

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// serdeJob is a line of JSON for a program in schemas/ or java/schemas, whose last argument is the
// registry's URL. The program prints a line of JSON for each job: the datum in Bytes, or else the
// bytes of Datum. It uses a new client for each job, so that no schema comes from a cache.
type serdeJob struct {
	Topic       string          `json:"topic"`
	Type        string          `json:"type"`
	Schema      string          `json:"schema,omitempty"`
	ImportName  string          `json:"importName,omitempty"` // also the subject of ImportText
	ImportText  string          `json:"importText,omitempty"`
	Message     string          `json:"message,omitempty"`
	Descriptors []byte          `json:"descriptors,omitempty"` // a FileDescriptorSet, in place of generated code
	Datum       json.RawMessage `json:"datum,omitempty"`
	Bytes       []byte          `json:"bytes,omitempty"`
}

// serdeCase is a schema and a datum. Where Avro and JSON Schema have no import, Confluent's clients
// for Go and JavaScript derive a schema of their own from the datum.
type serdeCase struct {
	name string
	serdeJob
}

// serdeClient turns jobs into their results.
type serdeClient struct {
	name string
	run  func(t *testing.T, jobs []serdeJob) []json.RawMessage
}

// serdeRecord is a record that a client wrote.
type serdeRecord struct {
	serdeCase
	writer string
}

// canWrite reports whether a client has a case's format.
func canWrite(client string, c serdeCase) bool {
	switch client {
	case "java":
		return c.Type == "AVRO"
	case "kafkajs": // it omits the message's index, which Confluent's wire format requires
		return c.Type != "PROTOBUF"
	}
	return true
}

// canRead reports whether a client has what a record needs.
func canRead(client string, r serdeRecord) bool {
	switch client {
	case "java":
		return r.Type == "AVRO"
	case "kafkajs":
		// It reads only a file's first message, and its validator lacks draft 2020-12, in which
		// Confluent's client for Go derives its schemas.
		return r.name != "protobuf-nested" && (r.name != "json" || r.writer != "confluent-go")
	}
	return true
}

// TestRegistryClients has every client of the built-in schema registry read what each of them wrote.
func TestRegistryClients(t *testing.T) {
	onlyWithAll(t)
	goProgram := filepath.Join(t.TempDir(), "serde")
	mustRun(t, []string{"CGO_ENABLED=1"}, nil, "go", "build", "-C", "schemas/go", "-buildvcs=false", "-o", goProgram, ".")
	python, js := []string{"PYTHONPATH=" + need(t, schemaModules)}, []string{"NODE_PATH=" + need(t, schemaJSModules)}
	javaProgram := java(need(t, schemasPath), "Serde")
	cases := serdeCases(t, goProgram)

	c := startCluster(t)
	gateway := c.startHTTPGateway()
	// The first writer's text is what the registry serves. That of confluent-go would move the map of
	// order.proto before the nested message, and clients disagree on whether an index counts maps.
	clients := []serdeClient{
		serdeProgram("confluent-python", c.HTTP[0], python, "python3", "schemas/serde.py"),
		serdeProgram("confluent-go", gateway, nil, goProgram, "confluent"),
		serdeProgram("confluent-js", c.HTTP[1], js, "node", "schemas/serde.js", "confluent"),
		serdeProgram("kafkajs", c.HTTP[2], js, "node", "schemas/serde.js", "kafkajs"),
		serdeProgram("franz-go", c.HTTP[0], nil, goProgram, "franz"),
		serdeProgram("java", gateway, nil, javaProgram...),
		c.serdeCommands(1),
	}

	var records []serdeRecord
	for _, client := range clients {
		t.Run("write/"+client.name, func(t *testing.T) { records = append(records, c.writeCases(t, client, cases)...) })
	}
	checkSameIDs(t, records)
	for _, client := range clients {
		t.Run("read/"+client.name, func(t *testing.T) { checkReads(t, client, records) })
	}
}

func serdeCases(t *testing.T, goProgram string) []serdeCase {
	const line = `{"sku":"tea","count":3}`
	order := json.RawMessage(`{"id":7,"to":{"city":"München"},"tags":{"gift":"yes"},"lines":[` + line + `]}`)
	path := func(name string) string { return filepath.Join("schemas", "testdata", name) }
	file := func(name string) string {
		text, err := os.ReadFile(path(name))
		check(t, err)
		return string(text)
	}
	// inline puts the imported schema in the place of the reference to it.
	inline := func(j serdeJob, reference string) serdeJob {
		return serdeJob{Type: j.Type, Schema: strings.Replace(j.Schema, reference, j.ImportText, 1), Datum: j.Datum}
	}
	avro := serdeJob{Type: "AVRO", Schema: file("order.avsc"), ImportName: "shop.Address", ImportText: file("address.avsc"), Datum: order}
	jsonSchema := serdeJob{Type: "JSON", Schema: file("order.json"), ImportName: "address.json", ImportText: file("address.json"), Datum: order}
	protobuf := serdeJob{
		Type: "PROTOBUF", Schema: file("order.proto"), ImportName: "address.proto", ImportText: file("address.proto"), Datum: order,
		Message: "shop.Order", Descriptors: mustRun(t, nil, nil, goProgram, "descriptors", path("address.proto"), path("order.proto")),
	}
	nested := protobuf
	nested.Message, nested.Datum = "shop.Order.Line", json.RawMessage(line)
	return []serdeCase{
		{"avro", inline(avro, `"shop.Address"`)},
		{"avro-import", avro},
		{"json", inline(jsonSchema, `{"$ref": "address.json"}`)},
		{"json-import", jsonSchema},
		{"protobuf", protobuf},
		{"protobuf-nested", nested},
	}
}

// writeCases has a client write each case that it can to a topic of its own, and returns what the
// topics then hold.
func (c *cluster) writeCases(t *testing.T, client serdeClient, cases []serdeCase) []serdeRecord {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var records []serdeRecord
	var jobs []serdeJob
	for _, one := range cases {
		if canWrite(client.name, one) {
			one.Topic = client.name + "." + one.name
			check(t, c.create(ctx, one.Topic, 1))
			records, jobs = append(records, serdeRecord{one, client.name}), append(jobs, one.serdeJob)
		}
	}
	for i, result := range client.run(t, jobs) {
		record := &kgo.Record{Topic: jobs[i].Topic}
		if result != nil {
			check(t, json.Unmarshal(result, &record.Value))
			check(t, c.cl.ProduceSync(ctx, record).FirstErr())
		}
		records[i].Bytes = mustRun(t, nil, nil, harness.Binary(t, "raftsman"), "consume", record.Topic, "--format", "raw", "--brokers", c.Kafka[0])
	}
	return records
}

// checkSameIDs checks that a schema has one id, however each client spells it. It leaves out the
// cases without imports, in which some clients derive their schemas.
func checkSameIDs(t *testing.T, records []serdeRecord) {
	first := map[string]serdeRecord{}
	for _, r := range records {
		if other, ok := first[r.Schema]; !ok {
			first[r.Schema] = r
		} else if r.ImportName != "" && !bytes.Equal(r.Bytes[:5], other.Bytes[:5]) {
			t.Errorf("one schema has the id %x in %s and %x in %s", r.Bytes[1:5], r.Topic, other.Bytes[1:5], other.Topic)
		}
	}
}

func checkReads(t *testing.T, client serdeClient, records []serdeRecord) {
	records = slices.DeleteFunc(slices.Clone(records), func(r serdeRecord) bool { return !canRead(client.name, r) })
	if len(records) == 0 {
		t.Fatal("no client wrote a record for this one")
	}
	var jobs []serdeJob
	for _, r := range records {
		jobs = append(jobs, serdeJob{Topic: r.Topic, Type: r.Type, Message: r.Message, Descriptors: r.Descriptors, Bytes: r.Bytes})
	}
	for i, result := range client.run(t, jobs) {
		var got, want any
		check(t, json.Unmarshal(result, &got), json.Unmarshal(records[i].Datum, &want))
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: read %s, want %s", records[i].Topic, result, records[i].Datum)
		}
	}
	t.Logf("read %d records", len(records))
}

// serdeProgram is a client that gets a new process for each list of jobs.
func serdeProgram(name, httpAddr string, env []string, command ...string) serdeClient {
	command = append(command, registryURL(httpAddr))
	return serdeClient{name, func(t *testing.T, jobs []serdeJob) []json.RawMessage {
		var input bytes.Buffer
		for _, job := range jobs {
			check(t, json.NewEncoder(&input).Encode(job))
		}
		printed, err := runProgram(t, env, input.Bytes(), command...)
		var results []json.RawMessage
		for line := range bytes.Lines(printed) {
			results = append(results, line)
		}
		if len(results) < len(jobs) {
			t.Fatalf("no result for %s: %v", jobs[len(results)].Topic, err)
		}
		check(t, err)
		return results
	}}
}

// serdeCommands is raftsman's command line. It writes to the topics itself, and so returns no bytes.
func (c *cluster) serdeCommands(node int) serdeClient {
	return serdeClient{"raftsman", func(t *testing.T, jobs []serdeJob) []json.RawMessage {
		raftsman := func(input string, args ...string) []byte {
			command := slices.Concat([]string{harness.Binary(t, "raftsman")}, args, []string{"--brokers", c.Kafka[node], "--http", c.HTTP[node]})
			return mustRun(t, nil, []byte(input), command...)
		}
		results := make([]json.RawMessage, len(jobs))
		for i, job := range jobs {
			if job.Bytes != nil {
				results[i] = raftsman("", "consume", job.Topic, "--decode")
				continue
			}
			subject, kind := job.Topic+"-value", strings.ToLower(job.Type)
			register := []string{"schema", "register", subject, "-", "--type", kind}
			if job.ImportName != "" {
				raftsman(job.ImportText, "schema", "register", job.ImportName, "-", "--type", kind)
				register = append(register, "--reference", job.ImportName+"="+job.ImportName)
			}
			raftsman(job.Schema, register...)
			raftsman(string(job.Datum), "produce", job.Topic, "--value-schema", subject, "--value-message", job.Message)
		}
		return results
	}}
}

func registryURL(httpAddr string) string { return "http://" + httpAddr + "/registry" }

// startHTTPGateway starts a gateway that forwards HTTP requests, and returns its HTTP address.
func (c *cluster) startHTTPGateway() string {
	c.t.Helper()
	addrs := harness.Addrs(c.t, 2)
	c.Spawn("gateway", harness.Binary(c.t, "raftsman"), "gateway", "--addr", addrs[0], "--http-addr", addrs[1],
		"--nodes", strings.Join(c.Kafka, ","), "--http-nodes", strings.Join(c.HTTP, ","))
	waitFor(c.t, "the gateway", time.Minute, func() error { return harness.Probe(addrs[1]) })
	return addrs[1]
}

// runProgram runs a command with additional environment variables, and returns its standard output.
func runProgram(t *testing.T, env []string, input []byte, command ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	var stderr output
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stderr = child.Environ(env...), bytes.NewReader(input), &stderr
	printed, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, tail(stderr.String()))
	}
	return printed, err
}

func mustRun(t *testing.T, env []string, input []byte, command ...string) []byte {
	t.Helper()
	printed, err := runProgram(t, env, input, command...)
	check(t, err)
	return printed
}
