//go:build compat

package compat

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"

	"github.com/raftsman/raftsman/internal/testkit/testregistry"
)

// startSource starts an empty cluster at {source} and {source-http} for mirrors to copy, and writes its
// credentials as "old".
func (c *cluster) startSource(ctx context.Context, _ object) error {
	_, port, err := net.SplitHostPort(c.addrs["source"])
	_, httpPort, httpErr := net.SplitHostPort(c.addrs["source-http"])
	source, startErr := c.startServer("source", "dev --nodes 1 --data-dir source --addresses-file source.json --etcd-port 0 "+
		"--kafka-port "+port+" --http-port "+httpPort+" "+nodeFlags)
	err = errors.Join(err, httpErr, startErr, os.WriteFile(filepath.Join(c.Dir, "old.yaml"), []byte(c.expand("brokers: {source}\n")), 0o600))
	if err != nil {
		return err
	}
	err = awaitServer(ctx, source, "the source's addresses", func() error {
		_, err := os.Stat(filepath.Join(c.Dir, "source.json"))
		return err
	})
	if err != nil {
		return err
	}
	return c.awaitCoordinator(ctx, "source")
}

// startRegistry serves a schema of each format at {registry}.
func (c *cluster) startRegistry(context.Context, object) error {
	listener, err := net.Listen("tcp", c.addrs["registry"])
	if err != nil {
		return err
	}
	var r testregistry.Registry
	r.Add("orders-value", "AVRO", `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"note","type":["null","string"],"default":null}]}`)
	r.Add("proto", "PROTOBUF", `syntax = "proto3"; message Order { int64 id = 1; } message Refund { string order_id = 1; }`)
	r.Add("json", "JSON", `{"type":"object","required":["id"]}`)
	c.registry = &httptest.Server{Listener: listener, Config: &http.Server{Handler: r.Handler()}}
	c.registry.Start()
	return nil
}
