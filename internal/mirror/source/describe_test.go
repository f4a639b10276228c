package source

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestSplitSettings(t *testing.T) {
	own := kmsg.ConfigSourceDynamicTopicConfig
	got := fmt.Sprint(splitSettings([]kmsg.DescribeConfigsResponseResourceConfig{
		{Name: "retention.ms", Value: new("5")},
		{Name: "flush.ms", Value: new("5")},
		{Name: "cleanup.policy", Value: new("other")},
		{Name: "min.insync.replicas", Value: new("2"), Source: own},
		{Name: "vendor.secret", Source: own},
		{Name: "message.timestamp.difference.max.ms", Value: new("7"), Source: own},
		{Name: "message.timestamp.after.max.ms", Value: new("3")},
	}))
	if want := "map[message.timestamp.after.max.ms:3 message.timestamp.before.max.ms:7 retention.ms:5] map[cleanup.policy:other min.insync.replicas:2]"; got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
}

func TestKafka30IsRefused(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer ln.Close()
	wg.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			wg.Go(func() { serveVersions(conn, kversion.V3_0_0()) })
		}
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(ln.Addr().String()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := Identify(t.Context(), client); !errors.Is(err, ErrTooOld) {
		t.Fatalf("got %v", err)
	}
}

// serveVersions treats every request as ApiVersions.
func serveVersions(conn net.Conn, versions *kversion.Versions) {
	defer conn.Close()
	for size := uint32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		req := make([]byte, size)
		if _, err := io.ReadFull(conn, req); err != nil {
			return
		}
		resp := kmsg.ApiVersionsResponse{Version: int16(binary.BigEndian.Uint16(req[2:]))}
		versions.EachMaxKeyVersion(func(key, newest int16) {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: newest})
		})
		body := resp.AppendTo(req[4:8]) // after the correlation id
		conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}
}
