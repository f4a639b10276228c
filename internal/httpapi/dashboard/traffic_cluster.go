package dashboard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/base/trend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

const (
	maxWriters     = 100
	maxTraffic     = 16 << 20 // bytes from one node
	trafficTimeout = 2 * time.Second
)

// Traffic is that of all nodes together: the rates of all topics, or the rest for one of them.
type Traffic struct {
	At    int64 `json:"at"`
	Told  int   `json:"told"`
	Nodes int   `json:"nodes"`
	// Rates are records in, bytes in and bytes out in a second. Idle topics are left out.
	Rates   map[string]trend.Values `json:"rates,omitempty"`
	Points  []Point                 `json:"points,omitempty"`
	Writers []Writer                `json:"writers"` // null without the permission
}

func (d *Dashboard) trafficRoutes(data func(string, http.HandlerFunc)) {
	data("/api/dashboard/rates", d.shared(func(*http.Request) (string, question, error) {
		return "rates", func(ctx context.Context, _ *kafkaSide) (any, error) { return d.clusterTraffic(ctx, "") }, nil
	}))
	data("/api/dashboard/traffic", d.shared(func(r *http.Request) (string, question, error) {
		topic := r.URL.Query().Get("topic")
		if topic == "" || len(topic) > maxName {
			return "", nil, errors.New("topic: a name is required")
		}
		return "traffic " + topic, func(ctx context.Context, _ *kafkaSide) (any, error) { return d.clusterTraffic(ctx, topic) }, nil
	}))
	data("/api/dashboard/node-traffic", func(w http.ResponseWriter, r *http.Request) {
		topic, v := r.URL.Query().Get("topic"), d.viewer(r.Context())
		own := d.ownTraffic(topic)
		if own.Rates = visibleTopics(v, own.Rates); topic != "" && !v.sees(auth.Describe, auth.Topic(topic)) {
			own = nodeTraffic{}
		}
		reply(w, http.StatusOK, own)
	})
}

// topicTraffic remembers the topic for reduce.
type topicTraffic struct {
	Traffic
	topic string
}

// clusterTraffic leaves out the nodes that do not respond.
func (d *Dashboard) clusterTraffic(ctx context.Context, topic string) (any, error) {
	asking, cancel := context.WithTimeout(ctx, trafficTimeout)
	defer cancel()
	nodes := d.opts.Look().Nodes
	told := make([]*nodeTraffic, len(nodes))
	var all errgroup.Group
	all.SetLimit(pollAtOnce)
	for i, n := range nodes {
		if n.Node.Node == d.opts.Node() {
			told[i] = new(d.ownTraffic(topic))
		} else if n.Alive {
			all.Go(func() error {
				body, err := d.client.Get(asking, n.HTTP, "/api/dashboard/node-traffic?topic="+url.QueryEscape(topic), maxTraffic)
				if err != nil || json.Unmarshal(body, &told[i]) != nil {
					told[i] = nil
				}
				return nil
			})
		}
	}
	_ = all.Wait() // none fails
	return topicTraffic{sumTraffic(told, topic != "", d.opts.Now()), topic}, ctx.Err()
}

func sumTraffic(all []*nodeTraffic, chart bool, now time.Time) Traffic {
	sum := Traffic{At: now.UnixMilli(), Nodes: len(all), Rates: make(map[string]trend.Values), Writers: []Writer{}}
	all = slices.DeleteFunc(all, func(t *nodeTraffic) bool { return t == nil })
	for _, t := range all {
		for topic, rate := range t.Rates {
			total := sum.Rates[topic]
			sum.Rates[topic] = trend.Values{total[0] + rate[0], total[1] + rate[1], total[2] + rate[2]}
		}
		sum.Writers = append(sum.Writers, t.Writers...)
	}
	sum.Told, sum.Writers = len(all), latestWriters(sum.Writers)
	for age, step := range trend.Points {
		p := Point{At: now.Add(-age).UnixMilli(), Step: step.Milliseconds(), Nodes: sum.Nodes}
		for _, t := range all {
			if rate := t.History.Rate(age, step); chart && t.Observed >= age+step {
				p.Told, p.Records, p.BytesIn, p.BytesOut = p.Told+1, p.Records+rate[0], p.BytesIn+rate[1], p.BytesOut+rate[2]
			}
		}
		if p.Told > 0 {
			sum.Points = append(sum.Points, p)
		}
	}
	return sum
}

// latestWriters keeps each writer once, the most recent first.
func latestWriters(all []Writer) []Writer {
	slices.SortFunc(all, func(a, b Writer) int { return cmp.Compare(a.Idle, b.Idle) })
	seen := make(map[Writer]bool)
	return slices.DeleteFunc(all, func(w Writer) bool {
		w.Idle = 0
		drop := seen[w] || len(seen) == maxWriters
		if !drop {
			seen[w] = true
		}
		return drop
	})
}

// traffic shows writers to those who may read what they write, or describe the cluster.
func (v *viewer) traffic(t topicTraffic) Traffic {
	if t.Rates = visibleTopics(v, t.Rates); !v.sees(auth.Describe, auth.Cluster()) && !v.sees(auth.Read, auth.Topic(t.topic)) {
		t.Writers = nil
	}
	return t.Traffic
}
