package testcluster

import (
	"net/http"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster/health"
)

func testHealthHidesNames(t *testing.T, s *secured) {
	hidden := s.unique("0private") // it sorts first, so that findings give it as an example
	s.createTopic(t, hidden)
	move := webCall{path: "/ops", body: `{"kind":"move","topic":"` + hidden + `","replicas":[99]}`}
	s.wantStatus(t, "admin", s.httpDoors[0].addrs[0], move, http.StatusCreated)
	user := s.userWith(t, onCluster(opDescribe))
	check := func(addr string, call webCall) {
		s.awaitBody(t, "admin", addr, call, hidden)
		if body := s.awaitBody(t, user, addr, call, health.Hidden); strings.Contains(body, hidden) {
			t.Errorf("%s names the topic: %s", call.path, body)
		}
	}
	check(s.httpDoors[0].addrs[0], webCall{path: "/api/dashboard/state"})
	for _, d := range s.httpDoors {
		for _, call := range []webCall{
			{path: "/health.json"}, {path: "/ops"}, {path: "/nodes/1/may-stop"},
			procedure("ClusterService/GetStatus", "{}"), procedure("OperationService/ListOperations", "{}"),
		} {
			check(d.addrs[0], call)
		}
	}
}
