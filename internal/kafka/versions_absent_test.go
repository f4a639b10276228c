package kafka

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	for _, d := range declarations {
		if d.area == alwaysRefusedArea {
			versionCases[d.handler.key] = refusedCase(d.handler.key, kerr.UnsupportedVersion)
		}
	}
	for key := kmsg.CreateDelegationToken; key <= kmsg.DescribeDelegationToken; key++ {
		versionCases[key.Int16()] = refusedCase(key.Int16(), kerr.DelegationTokenRequestNotAllowed)
	}
}

// refusedCase sends a request with every field, and wants an error.
func refusedCase(key int16, want *kerr.Error) versionCase {
	return versionCase{
		request: func(*rig, int16) kmsg.Request {
			req := kmsg.RequestForKey(key)
			fill(reflect.ValueOf(req).Elem())
			return req
		},
		check: func(t *testing.T, _ *rig, _ int16, resp kmsg.Response) {
			part := reflect.ValueOf(resp).Elem()
			for _, list := range []string{"Groups", "Topics", "Partitions"} {
				if items := part.FieldByName(list); items.IsValid() {
					part = items.Index(1)
				}
			}
			wantCode(t, "refusal", int16(part.FieldByName("ErrorCode").Int()), want)
		},
	}
}
