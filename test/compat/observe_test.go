//go:build compat

package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const operationID = "transfer-1"

// query names what the steps have created, for the routes that need it. seconds keeps
// the profiles of /debug/pprof/ short.
const query = "?topic=orders&partition=0&name=billing&seconds=1"

// inputs does the same for the request messages of procedures.
var inputs = map[string]any{"topic": "orders", "name": "orders", "group": "billing", "node": 1, "id": operationID}

var wildcard = regexp.MustCompile(`\{\w+(\.\.\.)?\}`)

var client = &http.Client{
	Timeout:       timeout,
	Transport:     &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

type response struct {
	status      int
	contentType string
	body        []byte // nil for an event stream
}

func request(ctx context.Context, method string, port int, path, body string) (response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+loopback(port)+path, strings.NewReader(body))
	if err != nil {
		return response{}, err
	}
	req.Header.Set("Content-Type", "application/json")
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

// awaitOK waits for a path to stop reporting that the server is unavailable. It accepts
// 404, so that a lost route is reported by its guard and not as a timeout.
func awaitOK(ctx context.Context, port int, path string) error {
	return await(ctx, path, func() error {
		r, err := request(ctx, http.MethodGet, port, path, "")
		if err == nil && r.status >= 500 {
			err = fmt.Errorf("status %d: %s", r.status, r.body)
		}
		return err
	})
}

// probe requests each route from a node and from the gateway, and records whether it
// exists and the JSON that it returns. Requests that could change something are empty.
func (s *scenario) probe(ctx context.Context, routes []Route) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	for where, port := range map[string]int{"node": s.http, "gateway": s.gatewayHTTP} {
		wg.Go(func() {
			for _, route := range routes {
				r, err := probeRoute(ctx, port, route)
				mu.Lock()
				s.check(err)
				if err == nil && Routed(r.status, r.contentType) {
					s.routes.Add("%s: route %s", where, route)
					if strings.Contains(r.contentType, "json") {
						s.check(JSONFields(s.json, fmt.Sprintf("%s: %s", where, route), r.body, topics...))
					}
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
}

func probeRoute(ctx context.Context, port int, route Route) (response, error) {
	path := wildcard.ReplaceAllString(strings.TrimSuffix(route.Path, "{$}"), operationID)
	if route.Method == http.MethodGet || route.Method == http.MethodOptions {
		return request(ctx, route.Method, port, path+query, "")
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
	return request(ctx, route.Method, port, path, string(body))
}

// scrape records the metrics of the gateway and of all nodes together.
func (s *scenario) scrape(ctx context.Context) {
	ports := map[int]string{s.gatewayHTTP: "gateway"}
	for i := range nodes {
		ports[s.http+i] = "node"
	}
	for port, where := range ports {
		r, err := request(ctx, http.MethodGet, port, "/metrics", "")
		s.check(err)
		ScrapedMetrics(s.metrics, where, string(r.body))
	}
}

// readEtcd records every key and value that was ever written, deleted ones included.
func (s *scenario) readEtcd(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{loopback(s.etcdPort)}, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer etcd.Close()
	const end = "end of the scenario"
	if _, err := etcd.Put(ctx, end, ""); err != nil {
		return fmt.Errorf("write to etcd: %w", err)
	}
	for batch := range etcd.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(1), clientv3.WithFilterDelete()) {
		if err := batch.Err(); err != nil {
			return fmt.Errorf("read the history of etcd: %w", err)
		}
		for _, event := range batch.Events {
			if string(event.Kv.Key) == end {
				return nil
			}
			key := "etcd key " + KeyShape(string(event.Kv.Key))
			s.etcd[key] = true
			if err := JSONFields(s.etcd, key, event.Kv.Value, topics...); err != nil {
				s.check(fmt.Errorf("%s: %w", key, err))
			}
		}
	}
	return fmt.Errorf("read the history of etcd: %w", context.Cause(ctx))
}
