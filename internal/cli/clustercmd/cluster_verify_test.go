package clustercmd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRefusedVerifySaysWhy(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "{\n  \"error\": \"needs alter on the cluster\"\n}", http.StatusForbidden)
	}))
	defer node.Close()
	cmd := newClusterVerify()
	cmd.SetArgs([]string{"--http", node.URL})
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.HasSuffix(err.Error(), "403 Forbidden: needs alter on the cluster") {
		t.Errorf("got %v", err)
	}
}
