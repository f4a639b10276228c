//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// startNode starts a node on free ports, and returns its Kafka address and its URL.
func startNode(t *testing.T, v version) (kafka, url string) {
	var addresses struct{ Kafka, HTTP []string }
	text := newSandbox(t, v).dev("data", "--pprof", "--nodes", "1", "--kafka-port", "0", "--http-port", "0", "--etcd-port", "0")
	expect.NoError(t, json.Unmarshal(text, &addresses))
	return addresses.Kafka[0], addresses.HTTP[0]
}

// kafkaAPIs returns the versions that a node advertises, all of which the reference lists.
func kafkaAPIs(t *testing.T, v, _ version) facts {
	addr, _ := startNode(t, v)
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	expect.NoError(t, err)
	defer client.Close()
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), client)
	expect.NoError(t, err)
	found := facts{}
	for _, api := range resp.ApiKeys {
		name := kmsg.NameForKey(api.ApiKey)
		for n := api.MinVersion; n <= api.MaxVersion; n++ {
			found[fmt.Sprint("Kafka API ", name, " ", n)] = fact{name: name}
		}
	}
	return found
}

var (
	routeSpan   = regexp.MustCompile(`^(?:[A-Z]+ )?(/[\w./-]+)`)
	placeholder = regexp.MustCompile(`\b[A-Z]+\b`)
)

// routes asks a node which methods the paths in the manual have. An unknown method changes nothing, and its
// refusal lists them.
func routes(t *testing.T, v, release version) facts {
	_, url := startNode(t, v)
	client := http.Client{Timeout: timeout}
	found := facts{}
	probe := func(route string) bool {
		req, err := http.NewRequestWithContext(t.Context(), "PROBE", url+placeholder.ReplaceAllString(route, "1"), nil)
		expect.NoError(t, err)
		resp, err := client.Do(req)
		expect.NoError(t, err)
		resp.Body.Close()
		for method := range strings.FieldsSeq(strings.ReplaceAll(resp.Header.Get("Allow"), ",", " ")) {
			found["route "+method+" "+route] = fact{name: route}
		}
		return resp.StatusCode == http.StatusMethodNotAllowed
	}
	for _, page := range release.manual(t) {
		last := "/"
		for _, span := range codeSpans(release.read(t, page)) {
			m := routeSpan.FindStringSubmatch(span)
			if m == nil {
				continue
			}
			if probe(m[1]) {
				last = m[1]
			} else {
				probe(path.Join(path.Dir(last), m[1])) // as in "/mirrors/NAME/pause, /resume"
			}
		}
	}
	return found
}
