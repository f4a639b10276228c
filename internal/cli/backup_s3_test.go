package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
)

func TestBackupToAThrottledStoreNamesIgnoredVariables(t *testing.T) {
	simtest.RealTime() // the S3 client dials by itself
	clitest.ClearEnv(t)
	var requests atomic.Int32
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) <= 6 { // all of the S3 client's own attempts
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, "<ListBucketResult/>")
	}))
	defer store.Close()
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_CONFIG_FILE": os.DevNull, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "",
		"AWS_ENDPOINT_URL_S3": store.URL, "RAFTSMAN_S3_ENDPOINT": store.URL + "/invalid", "RAFTSMAN_S3_REGION": "south",
	} {
		t.Setenv(name, value)
	}
	_, errs, code := typed(t.Context(), "backup list s3://backups --s3-region north")
	warnings, _, dialled := strings.Cut(errs, "S3 endpoint: "+store.URL)
	expect.That(errs, code, dialled, strings.Contains(warnings, "RAFTSMAN_S3_ENDPOINT"), strings.Contains(errs, "RAFTSMAN_S3_REGION")).Is(t, errs, 0, true, true, false)
}
