package copier_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/mirror/recopy"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// scene is a mirror that has copied offsets 0 to 3 from a broker of its own, in two batches.
type scene struct {
	*broker
	target *testcluster.Cluster
}

func (s scene) status() (p report.Partition, err error) {
	resp, err := http.Get("http://" + s.target.Member(1).Node.HTTPAddr() + "/mirrors/" + s.topic + "?partitions=true")
	if err != nil {
		return p, err
	}
	defer resp.Body.Close()
	var m report.Mirror
	if err := json.NewDecoder(resp.Body).Decode(&m); err != nil || len(m.Topics) == 0 || len(m.Topics[0].Partitions) == 0 {
		return p, fmt.Errorf("%s: %+v, %w", resp.Status, m, err)
	}
	return m.Topics[0].Partitions[0], nil
}

func (s scene) await(state report.State, start, end int64, reason string) (p report.Partition) {
	s.t.Helper()
	testwait.For(s.t, fmt.Sprintf("%s from %d to %d: %s", state, start, end, reason), func() (err error) {
		if p, err = s.status(); err == nil && (p.State != state || p.Start != start || p.End != end || !strings.Contains(p.Reason, reason)) {
			err = fmt.Errorf("%+v", p)
		}
		return err
	})
	if known := p.Lag != nil; known != (state == report.Copying) && state != report.Paused {
		s.t.Errorf("the lag of a partition that is %s is known: %v", state, known)
	}
	return p
}

func (s scene) awaitLag(lag int64) {
	s.t.Helper()
	testwait.For(s.t, fmt.Sprint("a lag of ", lag), func() error {
		p, err := s.status()
		if err == nil && (p.Lag == nil || *p.Lag != lag || (*p.LagSeconds > 0) != (lag > 0) || *p.SourceEnd < p.End+lag || lag == 0 && *p.SourceEnd != p.End || p.Leader != 1) {
			text, _ := json.Marshal(p)
			err = fmt.Errorf("%s", text)
		}
		return err
	})
}

// awaitFetches waits until the mirror has seen the source's log, and has stored what follows from it.
func (s scene) awaitFetches() {
	s.t.Helper()
	s.change(func(l *sourceLog) { l.fetches = 0 })
	testwait.True(s.t, "fetches", func() (many bool) { s.change(func(l *sourceLog) { many = l.fetches > 10 }); return many })
}

// put creates the scene's mirror, or changes some of its fields.
func (s scene) put(value string) {
	s.t.Helper()
	if _, err := s.target.Etcd.Client(s.t).Put(s.t.Context(), "/raftsman/test/mirrors/"+s.topic, value); err != nil {
		s.t.Fatal(err)
	}
}

// remedies has a part of the remedy for each reason that the cases expect.
var remedies = map[string]string{
	"truncated": "mirror recopy", "truncated to offset 2": "mirror recopy", "written again": "mirror recopy", "leader epoch 3": "mirror recopy", "spans offset 4": "mirror recopy",
	"compacted offset 4": "raise the topic's delete.retention.ms",
	"went back":          "topic delete", "was deleted at": "topic delete", "recreated": "topic delete",
	"another cluster": "--from", "--wal-file-size": "--wal-file-size",
	"offset 3 cannot be stored": "trim", "offset 4 cannot be stored: corrupt": "trim", "offset 4 is corrupt": "trim", "before Kafka 0.11": "trim",
}

// deleteCopy deletes the local topic, after which the mirror must copy the source's.
func (s scene) deleteCopy() {
	s.t.Helper()
	if _, err := kadm.NewClient(s.target.Client()).DeleteTopic(s.t.Context(), s.topic); err != nil {
		s.t.Fatal(err)
	}
	s.follows(func(*sourceLog) {})
}

// haltsOn makes a change, after which the mirror must keep its records and take no more. Its remedy may
// name a recopy only if the node accepts that.
func (s scene) haltsOn(reason string, change func(*sourceLog)) {
	s.t.Helper()
	s.change(change)
	remedy := s.await(report.Halted, 0, 4, reason).Remedy
	if want := remedies[reason]; want == "" || !strings.Contains(remedy, want) {
		s.t.Errorf("the remedy is %q, want %q in it", remedy, want)
	}
	testwait.For(s.t, "the response to a recopy", func() error {
		resp, err := http.Post("http://"+s.target.Member(1).Node.HTTPAddr()+"/mirrors/"+s.topic+"/recopy", "application/json", strings.NewReader("{}"))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		var listed recopy.Response
		if err := json.NewDecoder(resp.Body).Decode(&listed); err != nil || len(listed.Partitions) != 1 {
			return fmt.Errorf("%s: %+v, %w", resp.Status, listed, err)
		}
		if p := listed.Partitions[0]; (p.Halt != "") != strings.Contains(remedy, "recopy") || p.Halt == "" && !strings.HasSuffix(p.Refused, remedy) {
			return fmt.Errorf("%+v, with the remedy %q", p, remedy)
		}
		return nil
	})
}

// follows makes a change, after which the mirror must have the source's offsets.
func (s scene) follows(change func(*sourceLog)) report.Partition {
	s.t.Helper()
	var start, end int64
	s.change(func(l *sourceLog) { change(l); start, end = l.start, l.end })
	return s.await(report.Copying, start, end, "")
}

// sourceChanges has the cases by name. Names with "compacted" get such a topic, and with "overdue" one
// whose delete.retention.ms any lag exceeds.
var sourceChanges = map[string]func(scene){
	"election": func(s scene) { s.follows(func(l *sourceLog) { l.epoch++; l.add("e") }) },
	"lagging-high-watermark": func(s scene) {
		s.change(func(l *sourceLog) { l.epoch, l.unsettled = l.epoch+1, 2 })
		s.awaitFetches()
		s.follows(func(l *sourceLog) { l.unsettled = 0; l.add("e") })
	},
	"truncated": func(s scene) { s.haltsOn("truncated to offset 2", func(l *sourceLog) { l.epoch++; l.truncate(2) }) },
	"truncated-and-unavailable": func(s scene) {
		s.change(func(l *sourceLog) { l.fetchError = kerr.UnknownServerError.Code; l.epoch++; l.truncate(2) })
		s.await(report.Stalled, 0, 4, kerr.UnknownServerError.Message)
		s.haltsOn("truncated to offset 2", func(l *sourceLog) { l.fetchError = kerr.OffsetNotAvailable.Code })
	},
	"last-batch-is-corrupt": func(s scene) {
		s.haltsOn("offset 3 cannot be stored", func(l *sourceLog) { l.batches[1][65]++; l.epoch++ })
		s.follows(func(l *sourceLog) { l.batches[1][65]--; l.epoch++ })
	},
	"halt-is-final": func(s scene) {
		s.haltsOn("truncated", func(l *sourceLog) { l.epoch++; l.truncate(2) })
		s.change(func(l *sourceLog) { l.epoch--; l.add("c", "d"); l.add("e") })
		s.put(`{"promote":{"force":true}}`)
		s.await(report.Promoted, 0, 4, "")
		if err := s.target.Client().ProduceSync(s.t.Context(), &kgo.Record{Topic: s.topic}).FirstErr(); err != nil {
			s.t.Fatal(err)
		}
		s.await(report.Promoted, 0, 4, "")
	},
	"log-start-is-denied": func(s scene) {
		s.change(func(l *sourceLog) { l.listError = kerr.TopicAuthorizationFailed.Code; l.epoch++; l.add("e") })
		s.await(report.Stalled, 0, 4, "denies access")
		s.follows(func(l *sourceLog) { l.listError = 0 })
	},
	"epoch-end-fails": func(s scene) {
		s.change(func(l *sourceLog) { l.epochError = kerr.UnknownServerError.Code; l.epoch++; l.add("e") })
		s.await(report.Stalled, 0, 4, kerr.UnknownServerError.Message)
		s.follows(func(l *sourceLog) { l.epochError = 0 })
	},
	"truncated-and-grown": func(s scene) {
		s.haltsOn("truncated to offset 2", func(l *sourceLog) { l.epoch++; l.truncate(2); l.add("x", "y"); l.add("z") })
	},
	"truncated-in-the-same-epoch": func(s scene) {
		s.haltsOn("written again", func(l *sourceLog) { l.connection++; l.truncate(2); l.add("x", "y"); l.add("z") })
	},
	"compacted-and-replaced-by-an-older-epoch": func(s scene) {
		s.haltsOn("leader epoch 3", func(l *sourceLog) { l.batches, l.epoch = nil, 2; l.add("x"); l.epoch = 4 })
	},
	"batch-spans-the-end": func(s scene) { s.haltsOn("spans offset 4", func(l *sourceLog) { l.truncate(2); l.add("x", "y", "z") }) },
	"epoch-goes-back": func(s scene) {
		s.haltsOn("went back", func(l *sourceLog) { l.epoch-- })
		s.follows(func(l *sourceLog) { l.epoch++; l.add("e") })
	},
	"restored": func(s scene) {
		s.haltsOn("went back", func(l *sourceLog) { l.epoch--; l.truncate(0); l.add("x") })
		s.deleteCopy()
	},
	"deleted": func(s scene) {
		s.haltsOn("was deleted at", func(l *sourceLog) { l.topicID = [16]byte{} })
		s.put(fmt.Sprintf(`{"promote":{"force":true,"topics":[%q]}}`, s.topic))
		s.await(report.Promoted, 0, 4, "")
	},
	"recreated": func(s scene) {
		s.haltsOn("recreated", func(l *sourceLog) { l.topicID[0]++; l.add("x") })
		s.deleteCopy()
	},
	"another-cluster": func(s scene) {
		var right sourceLog
		s.haltsOn("another cluster", func(l *sourceLog) {
			right, *l = *l, sourceLog{clusterID: "other", topicID: [16]byte{2}, epoch: 3, connection: 1}
		})
		s.follows(func(l *sourceLog) { *l = right; l.add("e") })
	},
	"log-start": func(s scene) {
		s.follows(func(l *sourceLog) { l.start = 1 })
		s.follows(func(l *sourceLog) { l.start, l.epoch = 4, l.epoch+1 })
		s.follows(func(l *sourceLog) { l.start, l.end = 10, 10 })
		if p := s.follows(func(l *sourceLog) { l.start, l.end = 21, 20; l.add("below", "e") }); p.Missed != 16 {
			s.t.Errorf("%d offsets are reported as missed, want 16", p.Missed)
		}
	},
	"log-start-while-waiting": func(s scene) {
		s.change(func(l *sourceLog) { l.crowded, l.start, l.end = true, 10, 10; l.add("e") })
		s.awaitLag(1)
	},
	"election-while-waiting": func(s scene) {
		s.change(func(l *sourceLog) { l.crowded = true; l.epoch++; l.add("e") })
		s.awaitLag(1)
	},
	"truncated-above-the-copy": func(s scene) {
		s.change(func(l *sourceLog) { l.crowded = true; l.add("e") })
		s.awaitLag(1)
		s.change(func(l *sourceLog) { l.crowded = false; l.epoch++; l.truncate(4) })
		s.awaitLag(0)
	},
	"no-session": func(s scene) {
		s.awaitFetches()
		s.change(func(l *sourceLog) {
			if l.immediate == 0 || l.immediate > 5 {
				s.t.Errorf("%d fetches did not wait, want only those after records", l.immediate)
			}
		})
	},
	"rate-is-raised": func(s scene) {
		s.put(`{"rate":1024,"paused":true}`)
		s.await(report.Paused, 0, 4, "")
		s.put(`{"paused":false}`)
		s.change(func(l *sourceLog) { l.add(strings.Repeat("x", 500_000)) })
		s.await(report.Stalled, 0, 5, "rate limit")
		s.put(`{"rate":100000000}`)
		s.follows(func(l *sourceLog) { l.add("e") })
	},
	"compacted-gaps": func(s scene) {
		s.follows(func(l *sourceLog) { l.batches, l.end, l.epoch = l.batches[:1], 7, l.epoch+1; l.add("e") })
		s.follows(func(l *sourceLog) { l.end += 5 })
		s.follows(func(l *sourceLog) { l.epoch++; l.add("f") })
	},
	"compacted-overdue-gap":       func(s scene) { s.haltsOn("compacted offset 4", func(l *sourceLog) { l.end++; l.add("e") }) },
	"compacted-overdue-final-gap": func(s scene) { s.haltsOn("compacted offset 4", func(l *sourceLog) { l.end++ }) },
	"compacted-overdue-no-gap":    func(s scene) { s.follows(func(l *sourceLog) { l.add("e") }) },
	"overdue-before-the-setting":  func(s scene) { s.haltsOn("compacted offset 4", func(l *sourceLog) { l.end++; l.add("e") }) },
	"empty-responses": func(s scene) {
		s.change(func(l *sourceLog) { l.withheld = true; l.add("e") })
		s.await(report.Stalled, 0, 4, "sends no records")
		s.follows(func(l *sourceLog) { l.withheld = false })
	},
	"compacted-empty-responses": func(s scene) {
		s.change(func(l *sourceLog) { l.withheld = true; l.add("e") })
		s.await(report.Stalled, 0, 4, "sends no records")
	},
	"compacted-redirect": func(s scene) {
		s.change(func(l *sourceLog) { l.redirects, l.withheld = true, true; l.add("e") })
		s.await(report.Stalled, 0, 4, "refers readers to broker 0")
		s.follows(func(l *sourceLog) { l.withheld = false; l.epoch++ })
	},
	"compacted-overdue-and-overridden": func(s scene) {
		s.put(`{"config":{"delete.retention.ms":"604800000"}}`)
		etcd := s.target.Etcd.Client(s.t)
		testwait.True(s.t, "the override", func() bool {
			resp, err := etcd.Get(s.t.Context(), "/raftsman/test/topics/"+s.topic)
			return err == nil && strings.Contains(string(resp.Kvs[0].Value), "604800000")
		})
		s.awaitFetches()
		s.haltsOn("compacted offset 4", func(l *sourceLog) { l.end++; l.add("e") })
	},
	"compacted-forever": func(s scene) { s.follows(func(l *sourceLog) { l.end++; l.add("e") }) },
	"overridden-and-unknown": func(s scene) {
		s.put(`{"config":{"cleanup.policy":"delete"}}`)
		s.await(report.Stalled, 0, 4, "cannot read the source's")
		s.follows(func(l *sourceLog) { l.config["delete.retention.ms"] = "1"; l.add("e") })
	},
	"quota": func(s scene) {
		s.change(func(l *sourceLog) {
			l.quota, l.sent = 100_000, map[int64]int{}
			for range 400 { // a probe takes only one
				l.add(strings.Repeat("x", 4000))
			}
		})
		for _, end := range []int64{100, 404} {
			testwait.True(s.t, "the copy", func() bool {
				p, err := s.status()
				if err == nil && p.State != report.Copying {
					s.t.Fatalf("%+v", p)
				}
				return p.End >= end
			})
		}
	},
	"compacted-and-remote": func(s scene) {
		s.change(func(l *sourceLog) { l.withheld, l.localStart = true, 5; l.add("e") })
		s.await(report.Stalled, 0, 4, "sends no records")
	},
	"corrupt": func(s scene) {
		s.haltsOn("offset 4 cannot be stored: corrupt", func(l *sourceLog) { l.add("e")[65]++; l.add("f") })
		s.follows(func(l *sourceLog) { l.batches[2][65]--; l.epoch++ })
	},
	"compacted-corrupt-length": func(s scene) { s.haltsOn("offset 4 is corrupt", func(l *sourceLog) { l.add("e")[9]++ }) },
	"oversized":                func(s scene) { s.haltsOn("--wal-file-size", func(l *sourceLog) { l.add(strings.Repeat("x", 3<<20)) }) },
	"old-format": func(s scene) {
		s.haltsOn("before Kafka 0.11", func(l *sourceLog) { l.add("e")[16] = 1; l.add("f") })
		s.follows(func(l *sourceLog) { l.start = 5 })
	},
	"partial-last-batch": func(s scene) {
		s.follows(func(l *sourceLog) {
			for range 20 {
				l.add(strings.Repeat("x", 300_000))
			}
		})
	},
}

func startScene(t *testing.T, name string, target *testcluster.Cluster) scene {
	s := scene{startBroker(t, name), target}
	s.change(func(l *sourceLog) {
		if l.config = map[string]string{"cleanup.policy": "delete"}; strings.Contains(name, "compacted") {
			l.config["cleanup.policy"] = "compact"
		}
		if strings.Contains(name, "forever") {
			l.config["delete.retention.ms"] = "-1"
		}
		if strings.Contains(name, "overdue") {
			l.config["delete.retention.ms"] = "1"
		}
		l.add("a", "b")
		l.add("c", "d")
	})
	s.put(fmt.Sprintf(`{"from":[%q],"topics":[%q]}`, s.addr, name))
	testwait.True(t, "the first copy", func() bool { p, _ := s.status(); return p.Synced && p.End == 4 })
	return s
}

func TestSourceChanges(t *testing.T) {
	t.Parallel()
	target := testcluster.Start(t, 1, nil)
	etcd := target.Etcd.Client(t)
	var wg sync.WaitGroup // the cases mostly wait, so they need not share the limit of parallel tests
	for name, run := range sourceChanges {
		wg.Go(func() {
			t.Run(name, func(t *testing.T) {
				defer etcd.Delete(t.Context(), "/raftsman/test/mirrors/"+name)
				run(startScene(t, name, target))
			})
		})
	}
	wg.Wait()
}
