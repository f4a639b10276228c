package oauth

import (
	"net/http"
	"testing"

	"github.com/raftsman/raftsman/internal/security/publicca"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestIssuerNeedsNoCAsOfTheSystem(t *testing.T) {
	client, err := newHTTPClient("")
	expect.NoError(t, err)
	if client.Transport.(bounded).next.(*http.Transport).TLSClientConfig.RootCAs != publicca.System() {
		t.Error("the container image would trust no issuer")
	}
}
