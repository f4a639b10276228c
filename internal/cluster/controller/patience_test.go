package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestBalancerWaitsForALastingImbalance(t *testing.T) {
	v := &cluster.View{Topics: cluster.TopicMap{}, Nodes: map[int32]cluster.Node{1: {State: cluster.StateReady}}}
	var p patience
	at, topics := time.Unix(1e9, 0), 0
	after := func(d time.Duration, newTopic bool) (waits bool) {
		if at = at.Add(d); newTopic {
			topics++
			v.Topics.Set("t", cluster.Topic{ID: fmt.Sprint(topics)})
		}
		return p.waits(v, at) > 0
	}
	if after(0, true) {
		t.Error("a new controller waits")
	}
	p.balanced()
	if !after(time.Hour, true) || !after(settleTime-time.Second, false) || after(time.Second, false) {
		t.Error("it does not wait for settleTime after a new topic")
	}
	if after(time.Second, true) {
		t.Error("it stops before the cluster is balanced")
	}
	p.balanced()
	began := at
	for after(10*time.Second, true) && at.Sub(began) < time.Hour {
	}
	if waited := at.Sub(began); waited != maxSettle+10*time.Second {
		t.Errorf("it waits %s while topics come and go", waited)
	}
	p.balanced()
	v.Nodes[2] = cluster.Node{State: cluster.StateReady}
	if after(time.Second, true) {
		t.Error("it waits though a node has joined")
	}
	p.balanced()
	if v.Rebalance.Paused = true; after(time.Second, true) {
		t.Error("it waits though an operator has switched it")
	}
}
