package kafka

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// These cases are below the feature level. Package testcluster has those above it.
func init() {
	maps.Copy(versionCases, map[int16]versionCase{
		77: belowLevel(kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g"}},
			func(r *kmsg.ShareGroupDescribeResponse) int16 { return r.Groups[0].ErrorCode }),
		90: belowLevel(kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}},
			func(r *kmsg.DescribeShareGroupOffsetsResponse) int16 { return r.Groups[0].ErrorCode }),
		91: belowLevel(kmsg.AlterShareGroupOffsetsRequest{GroupID: "g"},
			func(r *kmsg.AlterShareGroupOffsetsResponse) int16 { return r.ErrorCode }),
		92: belowLevel(kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g"},
			func(r *kmsg.DeleteShareGroupOffsetsResponse) int16 { return r.ErrorCode }),
	})
}

func belowLevel[Q any, P kmsg.Response](req Q, code func(P) int16) versionCase {
	return versionCase{
		func(*rig, int16) kmsg.Request { return any(new(req)).(kmsg.Request) },
		func(t *testing.T, _ *rig, _ int16, resp kmsg.Response) {
			wantCode(t, "below the feature level", code(resp.(P)), kerr.UnsupportedVersion)
		},
	}
}
