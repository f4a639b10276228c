package schema

import (
	"net/http"
	"testing"

	"github.com/raftsman/raftsman/internal/security/publicca"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestRegistryNeedsNoCAsOfTheSystem(t *testing.T) {
	r, err := New(Config{URL: "https://127.0.0.1:1"})
	expect.NoError(t, err)
	if r.client.http.Transport.(*http.Transport).TLSClientConfig.RootCAs != publicca.System() {
		t.Error("the container image would trust no registry")
	}
}
