package node_test

import (
	"context"
	"fmt"
	"log"
	"net/url"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/raftsman/raftsman/pkg/node"
)

// A node inside another program: it needs a directory and an etcd.
func Example() {
	dir, _ := os.MkdirTemp("", "raftsman-example")
	defer os.RemoveAll(dir)
	endpoint, stopEtcd := exampleEtcd()
	defer stopEtcd()

	cfg := node.Config{
		DataDir: dir, Listeners: []node.KafkaListener{{Name: "default", Addr: "127.0.0.1:0"}},
		HTTPAddr: "127.0.0.1:0", PeerAddr: "127.0.0.1:0", AutoCreateTopics: true,
	}
	cfg.Etcd.Endpoints = []string{endpoint}
	n, err := node.New(cfg)
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	if err := n.WaitReady(ctx); err != nil {
		fmt.Println(err)
		return
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(n.KafkaAddr()), kgo.ConsumeTopics("greetings"), kgo.AllowAutoTopicCreation())
	if err != nil {
		fmt.Println(err)
		return
	}
	record := &kgo.Record{Topic: "greetings", Value: []byte("hello")}
	if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
		fmt.Println(err)
	}
	client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { fmt.Println(string(r.Value)) })
	client.Close()

	stop()
	fmt.Println(<-done)
	// Output:
	// hello
	// <nil>
}

// exampleEtcd stands for the etcd that a program is configured with.
func exampleEtcd() (endpoint string, stop func()) {
	dir, err := os.MkdirTemp("", "etcd")
	if err != nil {
		log.Fatal(err)
	}
	cfg, anyPort := embed.NewConfig(), []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.Dir, cfg.ListenClientUrls, cfg.ListenPeerUrls, cfg.LogLevel = dir, anyPort, anyPort, "fatal"
	etcd, err := embed.StartEtcd(cfg)
	if err != nil {
		log.Fatal(err)
	}
	<-etcd.Server.ReadyNotify()
	return "http://" + etcd.Clients[0].Addr().String(), func() {
		etcd.Close()
		os.RemoveAll(dir)
	}
}
