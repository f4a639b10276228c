package node

import (
	"fmt"
	"strings"
	"testing"
)

func TestValidateTieredStorage(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hidden")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	const endpoint = "http://127.0.0.1:1"
	check := func(store, endpoint, want string) {
		t.Helper()
		got := fmt.Sprint(Config{DataDir: "d", TieredStorage: store, S3Endpoint: endpoint}.Validate())
		if !strings.Contains(got, want) || strings.Contains(got, "hidden") {
			t.Errorf("got %s, want %s and no secret", got, want)
		}
	}
	check("", "only for backups", "<nil>")
	check(t.TempDir()+"/not-mounted-yet", "", "<nil>")
	check("s3://bucket/prefix", endpoint, "<nil>")
	check("s3://", endpoint, "name a bucket")
	check("s3:/bucket", endpoint, "s3://BUCKET/PREFIX")
	check("gs://key:hidden@bucket", endpoint, "s3://BUCKET/PREFIX")
	check("s3://key:hidden@bucket", endpoint, "AWS_SECRET_ACCESS_KEY")
	check("s3://bucket", "http://key:hidden@127.0.0.1:1", "--s3-endpoint")
	check("s3://bucket", "127.0.0.1:1", "http://HOST:PORT")
	for want, c := range map[string]Config{"--s3-addressing": {S3Addressing: "dns"}, "--s3-sse-key": {S3SSE: "AES256", S3SSEKey: "k"}} {
		c.DataDir, c.TieredStorage, c.S3Endpoint = "d", "s3://bucket", endpoint
		if err := c.Validate(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
