package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testregistry"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestRecordsWithSchemas(t *testing.T) {
	clitest.ClearEnv(t)
	n := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.DrainTimeout, cfg.DefaultPartitions = -1, 1 }).Member(1).Node
	registry := testregistry.Start(t)
	registry.Add("k", "AVRO", `["null","string"]`)
	registry.Add("v", "AVRO", `{"type":"record","name":"R","fields":[{"name":"id","type":"long"}]}`)
	registry.Add("v", "PROTOBUF", `syntax = "proto3"; message A {} message B { int32 n = 1; }`)
	expectLine(t, 2, "", "consume t --decode -b "+n.KafkaAddr(), "--schema-registry URL")
	expectLine(t, 2, "", "consume t --decode --schema-registry-user ann -b "+n.KafkaAddr(), "needs the registry's URL")
	expectLine(t, 0, "", "profile create local --use -b "+n.KafkaAddr()+" --schema-registry "+strings.Replace(registry.URL, "//", "//ann:hunter2@", 1))
	expectLine(t, 0, "", "profile describe local", registry.URL)

	const order = `{"id":9007199254740993}`
	expectLine(t, 0, `"a"=`+order, "produce t --key-separator = --key-schema-id 1 --value-schema v --value-schema-version 1")
	expectLine(t, 0, `{"n":1}`, "produce t --key null --key-schema k --value-schema v --value-message B")
	expectLine(t, 0, `{"key":"7","value":null}`+"\n"+`{"value":"{\"id\":5}"}`, "produce t --format json --key-schema k --value-schema-id 2")
	expectLine(t, 0, `{"key":"plain","value_base64":"AAAAAGP/"}`, "produce t --format json")
	for flags, want := range map[string]string{
		"--print-key":      "\"a\"\t" + order + "\nnull\t{\"n\":1}\n\"7\"\t\n\t{\"id\":5}\nplain\t\x00\x00\x00\x00c\xff\n",
		"-o raw":           order + `{"n":1}`,
		"-o json":          `"value":` + order + `,"value_schema":{"format":"avro","id":2}`,
		"-o yaml":          "value:\n  id: 9007199254740993\n",
		"-o hex":           "\t226122\t",
		"-o %k=%v":         `"a"=` + order,
		"-o {{.Value}}":    order,
		"--value 40993":    order,
		"--offset 4":       "the value is left as bytes: schema 99: the registry does not have it",
		"--key ai -o json": `"value_base64":"AAAAAGP/","value_error":"schema 99`,
	} {
		expectLine(t, 0, "", "consume t --decode "+flags, want)
	}
	decoded := expectLine(t, 0, "", "consume t --decode -o json")
	expectLine(t, 0, decoded, "produce copy --format json")
	expectLine(t, 0, "", "consume copy -o hex", expectLine(t, 0, "", "consume t -o hex"))
	lines := strings.SplitAfter(decoded, "\n")
	expectLine(t, 0, lines[1]+lines[4], "produce copy --format json --value-schema v", "2 records")

	for flags, want := range map[string]string{
		"--value-schema-id 2":                       "line 1: the value does not fit schema 2: field id: expected long",
		"--value-schema missing":                    "does not have it",
		"--value-schema v --value-schema-id 2":      "exclude each other",
		"--value-schema v --value-schema-version 0": "from 1",
		"--value-schema k --value-message B":        "only for Protobuf",
		"--key-schema k":                            "needs --key",
		"--schema-registry " + registry.URL:         "encodes nothing",
	} {
		expectLine(t, 2, `{"id":"x"}`, "produce t "+flags, want)
	}

	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer down.Close()
	t.Setenv("RAFTSMAN_SCHEMA_REGISTRY", down.URL)
	expectLine(t, 0, "", "consume t --decode", expectLine(t, 0, "", "consume t"), "registry is unavailable")
	expectLine(t, 1, decoded, "produce copy --format json --skip-invalid", "registry is unavailable", "nothing was written")
}

func TestRegistryLoginStaysWithItsURL(t *testing.T) {
	base, other := schema.Config{URL: "https://a.invalid", User: "ann", PasswordFile: "file"}, schema.Config{URL: "https://b.invalid"}
	for given, want := range map[schema.Config]schema.Config{{}: base, {URL: base.URL}: base, other: other} {
		if got := cmdutil.OverrideRegistry(base, given); got != want {
			t.Errorf("%+v: got %+v, want %+v", given, got, want)
		}
	}
}
