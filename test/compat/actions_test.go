//go:build compat

package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// actions are the cases that are not lines of bash. Each adds what it observes to seen.
var actions = map[string]func(c *cluster, ctx context.Context, seen object) error{
	"@request every route":     (*cluster).probe,
	"@scrape metrics":          (*cluster).scrape,
	"@read background keys":    (*cluster).readBackgroundKeys,
	"@read etcd history":       (*cluster).readHistory,
	"@configure brokers":       (*cluster).configureBrokers,
	"@begin a transaction":     (*cluster).beginTransaction,
	"@fail two jobs":           (*cluster).failJobs,
	"@stop node 3":             (*cluster).stopNode,
	"@start a source":          (*cluster).startSource,
	"@start a schema registry": (*cluster).startRegistry,
}

const operationID = "transfer-1"

// query names what testdata/http.txt has created, for the routes that need it. seconds keeps
// the profiles of /debug/pprof/ short.
const query = "?topic=orders&partition=0&name=billing&seconds=1"

// inputs does the same for the request messages of procedures.
var inputs = map[string]any{"topic": "orders", "name": "orders", "group": "billing", "node": 1, "id": operationID, "max_wait": "20s"}

var wildcard = regexp.MustCompile(`\{\w+(\.\.\.)?\}`)

type response struct {
	status      int
	contentType string
	body        []byte // nil for an event stream
}

func (c *cluster) request(ctx context.Context, method, url, body string) (response, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.expand(url), strings.NewReader(body))
	if err != nil {
		return response{}, err
	}
	req.Header.Set("Content-Type", "application/json")
	transport := &http.Transport{DisableKeepAlives: true}
	if c.secured && req.URL.Host == c.addrs["http1"] {
		if err := c.logIn(req, transport); err != nil {
			return response{}, err
		}
	}
	client := http.Client{Timeout: timeout, Transport: transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Do(req)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	r := response{status: resp.StatusCode, contentType: resp.Header.Get("Content-Type")}
	if !strings.HasPrefix(r.contentType, "text/event-stream") {
		r.body, err = io.ReadAll(resp.Body)
	}
	return r, err
}

// probe requests each route of the release from a node and from the gateway. Requests
// that could change something are empty.
func (c *cluster) probe(ctx context.Context, seen object) error {
	for _, route := range c.routes {
		for where, base := range map[string]string{"node": "http://{http1}", "gateway": "http://{gateway-http}"} {
			r, err := c.probeRoute(ctx, base, route)
			if err != nil {
				return err
			}
			if !Routed(r.status, r.contentType) {
				continue
			}
			mediaType, _, _ := strings.Cut(r.contentType, ";")
			response := object{"status": fmt.Sprint(r.status)}
			if mediaType != "" {
				response["content-type"] = mediaType
			}
			if strings.Contains(mediaType, "json") {
				response["out"], _ = c.decode(string(r.body))
			}
			if lines, ok := response["out"].([]any); ok && route.Path == "/cluster/verify" {
				response["out"] = lines[len(lines)-1] // a slow run reports its progress first
			}
			seen[where+" "+route.String()] = response
		}
	}
	return errors.Join(atLeast(100, len(seen), "routes"), atLeast(1000, countPaths(seen), "fields in responses"))
}

// atLeast keeps an action from passing because it sees nothing with either version.
func atLeast(least, found int, what string) error {
	if found < least {
		return fmt.Errorf("found only %d %s, expected at least %d", found, what, least)
	}
	return nil
}

func countPaths(v any) int {
	paths := Facts{}
	walkJSON("", v, func(path, _ string) bool {
		paths[path] = true
		return true
	})
	return len(paths)
}

func (c *cluster) probeRoute(ctx context.Context, base string, route Route) (response, error) {
	url := base + wildcard.ReplaceAllString(strings.TrimSuffix(route.Path, "{$}"), operationID)
	if route.Method == http.MethodGet || route.Method == http.MethodOptions {
		return c.request(ctx, route.Method, url+query, "")
	}
	message := make(map[string]any)
	for _, field := range route.Input {
		if v, ok := inputs[field]; ok {
			message[field] = v
		}
	}
	body, err := json.Marshal(message)
	if err != nil {
		return response{}, err
	}
	return c.request(ctx, route.Method, url, string(body))
}

// scrape records the metrics of the gateway and of all nodes together.
func (c *cluster) scrape(ctx context.Context, seen object) error {
	err := errors.Join(provokeErrors(ctx, c.addrs["kafka1"]), provokeErrors(ctx, c.addrs["gateway-kafka"]))
	// A server closes a connection before it counts it as rejected.
	for _, addr := range []string{"{http1}", "{gateway-http}"} {
		err = errors.Join(err, await(ctx, "the rejected connection to be counted", func() error {
			r, err := c.request(ctx, http.MethodGet, "http://"+addr+"/metrics", "")
			return errors.Join(err, atLeast(1, strings.Count(string(r.body), "_rejected_connections_total{"), "counters of rejected connections"))
		}))
	}
	facts := Facts{}
	for addr, where := range map[string]string{"{gateway-http}": "gateway", "{http1}": "node", "{http2}": "node", "{http3}": "node"} {
		r, requestErr := c.request(ctx, http.MethodGet, "http://"+addr+"/metrics", "")
		err = errors.Join(err, requestErr)
		ScrapedMetrics(facts, where, string(r.body))
	}
	for fact := range facts {
		seen[fact] = true
	}
	return errors.Join(err, atLeast(300, len(facts), "metric names, types and labels"))
}

// readBackgroundKeys records the values of the keys that etcdChanges leaves out.
func (c *cluster) readBackgroundKeys(ctx context.Context, seen object) error {
	all, err := c.etcd.Get(ctx, "/", clientv3.WithPrefix())
	if err != nil {
		return err
	}
	for _, kv := range all.Kvs {
		if backgroundKey.Match(kv.Key) {
			c.addValue(seen, kv.Key, kv.Value)
		}
	}
	return atLeast(6, len(seen), "kinds of background keys")
}

// readHistory records every value that etcd has held, including those that lasted only
// while a case ran.
func (c *cluster) readHistory(ctx context.Context, seen object) error {
	newest, err := c.etcd.Get(ctx, "/", clientv3.WithLastRev()...)
	if err != nil {
		return err
	}
	for batch := range c.etcd.Watch(ctx, "/", clientv3.WithPrefix(), clientv3.WithRev(1), clientv3.WithFilterDelete()) {
		for _, event := range batch.Events {
			c.addValue(seen, event.Kv.Key, event.Kv.Value)
		}
		if n := len(batch.Events); n > 0 && batch.Events[n-1].Kv.ModRevision >= newest.Kvs[0].ModRevision {
			return atLeast(150, countPaths(seen), "keys and fields")
		}
		err = batch.Err()
	}
	return fmt.Errorf("the watch ended early: %w", errors.Join(err, ctx.Err()))
}

// addValue appends a value to those of all keys with the same shape.
func (c *cluster) addValue(seen object, key, value []byte) {
	shape := KeyShape(string(key))
	values, _ := seen[shape].([]any)
	decoded, _ := c.decode(string(value))
	seen[shape] = append(values, decoded)
}

func (c *cluster) stopNode(ctx context.Context, seen object) error {
	node := c.Node(3)
	defer context.AfterFunc(ctx, node.Kill)()
	if err := node.Signal(syscall.SIGTERM); err != nil {
		return errors.Join(err, node.Err())
	}
	seen["exit"] = float64(node.State().ExitCode())
	c.nodes = 2
	return c.awaitStatus(ctx)
}

// beginTransaction leaves the transaction billing-0 open, with one record in orders/0.
func (c *cluster) beginTransaction(ctx context.Context, _ object) error {
	client, err := c.kafka(kgo.TransactionalID("billing-0"), kgo.TransactionTimeout(15*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := await(ctx, "a transaction coordinator", client.BeginTransaction); err != nil {
		return err
	}
	return client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("uncommitted")}).FirstErr()
}

// failJobs has the share group retriers reject the second of the five records in jobs, release the fourth
// and accept the others. It returns when the dead letter is in dlq.jobs.
func (c *cluster) failJobs(ctx context.Context, _ object) error {
	var refused error // is written before FlushAcks returns
	client, err := c.kafka(kgo.ShareGroup("retriers"), kgo.ConsumeTopics("jobs"),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { refused = errors.Join(refused, results.Error()) }))
	if err != nil {
		return err
	}
	defer client.Close()
	acks := []kgo.AckStatus{kgo.AckAccept, kgo.AckReject, kgo.AckAccept, kgo.AckRelease, kgo.AckAccept}
	for left := len(acks); left > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			r.Ack(acks[r.Offset])
			left--
		}
	}
	if err := client.FlushAcks(ctx); err != nil || refused != nil {
		return errors.Join(err, refused)
	}
	return await(ctx, "the dead letter", func() error {
		ends, err := kadm.NewClient(client).ListEndOffsets(ctx, "dlq.jobs")
		return errors.Join(err, atLeast(1, int(ends["dlq.jobs"][0].Offset), "dead letters"))
	})
}

// configureBrokers sets a dynamic configuration for all nodes and for one. Releases before 0.3.0 have no command for it.
func (c *cluster) configureBrokers(ctx context.Context, _ object) error {
	client, err := c.kafka()
	if err != nil {
		return err
	}
	defer client.Close()
	change := []kadm.AlterConfig{{Name: "num.io.threads", Value: kadm.StringPtr("4")}}
	for _, brokers := range [][]int32{nil, {1}} {
		responses, err := kadm.NewClient(client).AlterBrokerConfigs(ctx, change, brokers...)
		for _, r := range responses {
			err = errors.Join(err, r.Err)
		}
		if err != nil {
			return fmt.Errorf("alter the configuration of brokers %v: %w", brokers, err)
		}
	}
	return nil
}

// provokeErrors makes a Kafka listener export its error counters: it fetches from an
// unknown topic, and announces a request that is too large.
func provokeErrors(ctx context.Context, addr string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return err
	}
	defer client.Close()
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Topics = []kmsg.FetchRequestTopic{{
		Topic: "missing", TopicID: [16]byte{1}, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()},
	}}
	if _, err := client.SeedBrokers()[0].Request(ctx, fetch); err != nil {
		return fmt.Errorf("fetch from an unknown topic: %w", err)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := conn.Write([]byte{0x7f, 0xff, 0xff, 0xff}); err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, conn) // returns when the server closes or resets the connection
	return ctx.Err()
}
