package objstore

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// The S3 client replaces any of Amazon's endpoints by the one that its table has for the region, and by
// fallbackHost if the table has none.
const fallbackRegion, fallbackHost = "us-east-1", "s3.dualstack.us-east-1.amazonaws.com"

var regionName = regexp.MustCompile(`^[a-z0-9-]+$`)

// amazonHost returns the endpoint of a region.
func amazonHost(region string) string {
	for prefix, domain := range map[string]string{
		"cn-": "amazonaws.com.cn", "eusc-": "amazonaws.eu",
		"us-iso-": "c2s.ic.gov", "us-isob-": "sc2s.sgov.gov", "us-isof-": "csp.hci.ic.gov", "eu-isoe-": "cloud.adc-e.uk",
	} {
		if strings.HasPrefix(region, prefix) {
			return "s3." + region + "." + domain
		}
	}
	return "s3.dualstack." + region + ".amazonaws.com"
}

// regionRouter sends the requests for a region that the client does not know to that region.
type regionRouter struct {
	next  http.RoundTripper
	store *s3Store
}

// RoundTrip implements http.RoundTripper.
func (r regionRouter) RoundTrip(req *http.Request) (*http.Response, error) {
	bucket, fellBack := strings.CutSuffix(req.URL.Host, fallbackHost)
	if !fellBack || req.URL.Query().Has("location") {
		return r.next.RoundTrip(req)
	}
	region, err := r.store.client.GetBucketLocation(req.Context(), r.store.bucket) // configured or cached
	switch {
	case err != nil:
		return nil, err
	case region == fallbackRegion:
		return r.next.RoundTrip(req)
	case !regionName.MatchString(region):
		return nil, fmt.Errorf("%q is not the name of a region: correct --s3-region or AWS_REGION", region)
	}
	req = req.Clone(req.Context())
	req.URL.Host = bucket + amazonHost(region)
	if req.Host = req.URL.Host; req.Header.Get("Authorization") != "" { // the signature covers the host
		keys := r.store.credentials.current()
		req = signer.SignV4(*req, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region)
	}
	return r.next.RoundTrip(req)
}
