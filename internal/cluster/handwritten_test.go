package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

func TestControllerRewritesHandWrittenValues(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, t.TempDir())
	_, l := win(t, c, s.Store, 1)
	controller := s.Fenced(l.Token)
	read := func(key string) (string, *cluster.View) {
		t.Helper()
		resp, err := c.Get(t.Context(), base+key)
		if err != nil || len(resp.Kvs) == 0 {
			t.Fatal(key, err)
		}
		return string(resp.Kvs[0].Value), s.sees(t, key, func(v *cluster.View) bool { return v.Revision >= resp.Kvs[0].ModRevision })
	}
	// expect lets the controller act once after all the puts.
	expect := func(key, want string, puts ...string) {
		t.Helper()
		for _, value := range puts {
			put(t, c, key, value)
		}
		_, v := read(key)
		if _, err := controller.RewriteHandWritten(t.Context(), v); err != nil {
			t.Fatal(err)
		}
		got, v := read(key)
		if why, broken := v.Broken[key]; broken {
			got = "invalid: " + why
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s after %s: got %s, want %s", key, puts, got, want)
		}
	}
	expect("topics/numbers", `"partitions":2,"replication_factor":1,"config":{"cleanup.policy":"compact,delete","min.insync.replicas":"1"},"replicas":{"0":[3]}`,
		`{"partitions":"2","replication_factor":1.0,"replicas":{"0":["3"]},"config":{"min.insync.replicas":1.0,"cleanup.policy":["compact","delete"]}}`)
	expect("topics/numbers", "must be a whole number", `{"partitions":2.5}`)
	expect("topics/numbers", "must be true or false", `{"delete":"yes"}`)
	expect("config/brokers/default", `{"by":"me","config":{"log.retention.ms":"604800000"}}`, `{"by":"me","config":{"log.retention.ms":"7d"}}`)
	expect("config/brokers/1", `{"config":{"log.retention.ms":"1000"}}`, `{"config":{"log.retention.ms":1e3}}`)
	expect("config/groups/g", `"60000"`, `{"config":{"consumer.session.timeout.ms":"1m"}}`)
	expect("config/rebalance", `{"paused":true}`, `{"paused":"true"}`)
	expect("quotas/users/a", `{"producer_byte_rate":1048576,"request_percentage":12.5}`, `{"producer_byte_rate":"1MiB","request_percentage":"12.5"}`)
	expect("ops/a", `"partition":0,"replicas":[1,2]`, `{"kind":"move","topic":"t","partition":"0","replicas":["1",2.0]}`)
	expect("ops/b", "must be a whole number", `{"kind":"drain","node":"two"}`)

	puts := []string{
		`{"partitions":3,"replication_factor":3}`,
		`{"config":{"retention.ms":"7d","max.message.bytes":"2MiB"}}`,
		`{"partitions":6,"config":{"max.message.bytes":null}}`,
	}
	const result = `"partitions":6,"replication_factor":3,"config":{"retention.ms":"604800000"}}`
	expect("topics/t0", result, puts...)
	for applied := 1; applied < len(puts); applied++ {
		key := fmt.Sprint("topics/t", applied)
		expect(key, "topic_id", puts[:applied]...)
		expect(key, result, puts[applied:]...)
	}
	expect("topics/t0", result, `{"partitions":60}`, `{"partitons":7}`, `{"delete":true}`, `{"partitions":6}`)
	if s.logs.count("has cancelled") != 1 {
		t.Error("the cancelled deletion was not logged")
	}
	expect("topics/unsized", "a new topic needs", puts[1:]...)
	if n := s.logs.count("a new topic needs"); n != 1 {
		t.Errorf("%d errors about a missing size were logged, want only that of topics/unsized", n)
	}

	// A put that was invalid before the upgrade is not combined with a later one.
	put(t, c, "topics/t0", `{"partitions":"6","config":{"retention.ms":"1s"}}`)
	put(t, c, "level", s.View().Level)
	expect("topics/t0", result, `{"partitions":6}`)

	put(t, c, "topics/t0", `{"partitions":7}`)
	_, v := read("topics/t0")
	if _, err := c.Compact(t.Context(), v.Revision); err != nil {
		t.Fatal(err)
	}
	expect("topics/t0", strings.Replace(result, "6", "7", 1))
}

func TestProtectionHoldsFromItsPut(t *testing.T) {
	t.Parallel()
	const (
		protect  = `topics/t {"config":{"deletion.protection.enable":true}}`
		grow     = `topics/t {"partitions":2}`
		lower    = `config/brokers/default {"config":{"log.retention.ms":"1000"}}`
		edit     = `topics/t {"topic_id":"id","partitions":1,"replication_factor":1,"config":{"deletion.protection.enable":"true","segment.bytes":"1MiB"}}`
		invalid  = `topics/t {"partitions":0,"config":{"deletion.protection.enable":true}}`
		shorten  = `topics/t {"config":{"retention.ms":"1d"}}`
		month    = "2592000000"
		deletion = "delete"
		compact  = "compact"
	)
	for name, test := range map[string]struct {
		steps []string // before the controller acts
		want  string
	}{
		"lowered afterwards":          {[]string{protect, lower}, month},
		"deleted afterwards":          {[]string{protect, deletion}, month},
		"put again":                   {[]string{protect, lower, grow}, month},
		"lowered before":              {[]string{grow, lower, protect}, ""},
		"an invalid put is corrected": {[]string{invalid, compact, protect}, ""},
		"a complete value":            {[]string{edit, lower}, month},
		"its own, shorter value":      {[]string{protect, lower, shorten, grow}, month},
		"deleted and compacted":       {[]string{protect, deletion, compact}, "-1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testetcd.Start(t).Client(t)
			s := made(t, c, t.TempDir())
			_, l := win(t, c, s.Store, 1)
			current := func() *cluster.View {
				resp, err := c.Get(t.Context(), base)
				if err != nil {
					t.Fatal(err)
				}
				return s.sees(t, "the last change", func(v *cluster.View) bool { return v.Revision >= resp.Header.Revision })
			}
			put(t, c, "level", cluster.Level{Level: featurelevel.Known})
			put(t, c, "config/brokers/default", `{"config":{"log.retention.ms":"30d"}}`)
			put(t, c, "topics/t", `{"topic_id":"id","partitions":1,"replication_factor":1}`)
			for _, step := range test.steps {
				var err error
				switch key, value, _ := strings.Cut(step, " "); key {
				case deletion:
					_, err = c.Delete(t.Context(), base+"config/brokers/default")
				case compact:
					_, err = c.Compact(t.Context(), current().Revision)
				default:
					put(t, c, key, value)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			for range 2 { // the default's unit is converted too
				if _, err := s.Fenced(l.Token).RewriteHandWritten(t.Context(), current()); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := s.Fenced(l.Token).StoreInherited(t.Context(), current()); err != nil {
				t.Fatal(err)
			}
			v := current()
			got := v.TopicConfig(v.Topics.Get("t"), 1)
			if got["retention.ms"] != test.want || got["deletion.protection.enable"] != "true" {
				t.Errorf("the topic has %v, want the protection and retention.ms=%s", got, test.want)
			}
		})
	}
}
