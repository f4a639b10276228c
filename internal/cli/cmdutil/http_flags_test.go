package cmdutil

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
)

func TestRefusalOfARepeatedChangeSaysSo(t *testing.T) {
	clitest.ClearEnv(t)
	responding := func(status int) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	unsure, refusing := responding(http.StatusServiceUnavailable), responding(http.StatusNotFound)
	for _, tc := range []struct {
		method string
		addrs  []string
		doubts bool
	}{
		{http.MethodPost, []string{unsure, refusing}, true},
		{http.MethodPost, []string{refusing, unsure}, false},
		{http.MethodGet, []string{unsure, refusing}, false},
	} {
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		to := HTTPFlags{found: resolved{addrs: tc.addrs}}
		err := to.Call(cmd, tc.method, "/mirrors/m/delete", nil, new(any))
		if !HasStatus(err, http.StatusNotFound) || strings.Contains(fmt.Sprint(err), "may have caused") != tc.doubts {
			t.Errorf("%s to %v: %v", tc.method, tc.addrs, err)
		}
	}
}

func TestUnknownRouteNamesItsRemedy(t *testing.T) {
	gateway := httptest.NewServer(http.NotFoundHandler())
	defer gateway.Close()
	cmd := new(cobra.Command)
	cmd.SetContext(t.Context())
	var flags HTTPFlags
	flags.Bind(cmd)
	if err := cmd.ParseFlags([]string{"--http", gateway.Listener.Addr().String()}); err != nil {
		t.Fatal(err)
	}
	err := flags.Call(cmd, http.MethodPost, "/cluster/verify", nil, new(any))
	if !HasStatus(err, http.StatusNotFound) || !strings.Contains(err.Error(), "give --http the address of a node") {
		t.Errorf("got %v", err)
	}
}
