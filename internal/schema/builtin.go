package schema

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
)

// RegistryPath is where a node's HTTP port serves the built-in registry.
const RegistryPath = "/registry"

// Get requests a path of a registry's API, such as /subjects.
type Get func(ctx context.Context, path string) (status int, body []byte, err error)

// BuiltIn returns a Registry that reads a cluster's own registry, whose explanations of a failure it passes on.
// Those that share busy, which has a capacity of one, fetch and compile one schema at a time.
func BuiltIn(get Get, busy chan struct{}) *Registry {
	r := newRegistry(&client{http: new(http.Client), builtIn: func(ctx context.Context, path string) (int, []byte, error) {
		status, body, err := get(ctx, path)
		var said struct{ Message string }
		if (status == http.StatusUnauthorized || status >= http.StatusInternalServerError) && json.Unmarshal(body, &said) == nil && said.Message != "" {
			err = errors.New(said.Message)
		}
		return status, body, err
	}})
	r.fetching = busy
	return r
}

// Get sends a request without the cache.
func (r *Registry) Get(ctx context.Context, path string) (status int, body []byte, err error) {
	return r.client.request(ctx, path)
}

// Close closes the connections that Get has left open.
func (r *Registry) Close() { r.client.http.CloseIdleConnections() }
