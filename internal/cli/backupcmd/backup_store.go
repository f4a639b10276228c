package backupcmd

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// throttleTimeout is how long a command repeats a request that the store throttles.
const throttleTimeout = 3 * time.Minute

func bindStore(f *pflag.FlagSet, o *backup.PlaceOptions) {
	o.ThrottleTimeout = throttleTimeout
	f.StringVar(&o.Endpoint, "s3-endpoint", "", "http://HOST:PORT or https://HOST of an S3-compatible store (default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, the profile's, else Amazon's)")
	f.StringVar(&o.Region, "s3-region", "", "region of the bucket, where the store needs it (default: AWS_REGION, AWS_DEFAULT_REGION, the profile's)")
	f.StringVar(&o.Addressing, "s3-addressing", "", "path for HOST/BUCKET, or virtual for BUCKET.HOST (default: auto, by the endpoint)")
	f.StringVar(&o.SSE, "s3-sse", "", "server-side encryption of new objects: AES256 or aws:kms (default: the bucket's)")
	f.StringVar(&o.SSEKey, "s3-sse-key", "", "id or ARN of the KMS key for new objects; implies --s3-sse aws:kms")
	cmdutil.BindAzure(f, &o.Azure.Auth, &o.Azure.SecretFile, &o.Azure.Endpoint)
}

// announceStore says where the command is about to connect, and which of serve's variables it ignores.
// Following them would send backups to the store of tiered storage.
func announceStore(cmd *cobra.Command, where, endpoint string) {
	kind := "S3"
	if strings.HasPrefix(where, "azure:") {
		kind = "Azure"
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		name := "RAFTSMAN_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		if strings.HasPrefix(f.Name, strings.ToLower(kind)+"-") && f.Value.String() == "" && os.Getenv(name) != "" {
			output.Warnf(cmd.ErrOrStderr(), "%s is a setting of nodes, and backup commands ignore it; to use it, add --%s \"$%[1]s\"", name, f.Name)
		}
	})
	fmt.Fprintln(cmd.ErrOrStderr(), kind, "endpoint:", endpoint)
}
