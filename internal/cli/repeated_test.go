package cli

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

// lateDeleter has one ACL, user or group. It deletes that at once, but responds only after the command has stopped waiting.
func lateDeleter(t *testing.T) string {
	var gone atomic.Bool
	remove := func(absent *kerr.Error) int16 {
		if gone.Swap(true) {
			return absent.Code
		}
		time.Sleep(cmdutil.BrokerTimeout + 200*time.Millisecond)
		return 0
	}
	return testkafka.Listen(t, func() testkafka.Handler {
		return func(_ kmsg.Request, response kmsg.Response) bool {
			switch resp := response.(type) {
			case *kmsg.DescribeACLsResponse:
				acl := kmsg.DescribeACLsResponseResourceACL{Principal: "User:guest", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow}
				resp.Resources = []kmsg.DescribeACLsResponseResource{{
					ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "orders", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
					ACLs: []kmsg.DescribeACLsResponseResourceACL{acl},
				}}
			case *kmsg.DeleteACLsResponse:
				remove(kerr.ResourceNotFound) // a filter without a match is no error
				resp.Results = make([]kmsg.DeleteACLsResponseResult, 1)
			case *kmsg.DescribeUserSCRAMCredentialsResponse:
				credentials := []kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{{Mechanism: 1}}
				resp.Results = []kmsg.DescribeUserSCRAMCredentialsResponseResult{{User: "guest", CredentialInfos: credentials}}
			case *kmsg.AlterUserSCRAMCredentialsResponse:
				resp.Results = []kmsg.AlterUserSCRAMCredentialsResponseResult{{User: "guest", ErrorCode: remove(kerr.ResourceNotFound)}}
			case *kmsg.DescribeGroupsResponse:
				resp.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "guest", State: "Empty"}}
			case *kmsg.DeleteGroupsResponse:
				resp.Groups = []kmsg.DeleteGroupsResponseGroup{{Group: "guest", ErrorCode: remove(kerr.GroupIDNotFound)}}
			}
			return true
		}
	})
}

func TestRepeatedDeletionHasSucceeded(t *testing.T) {
	clitest.ClearEnv(t)
	for _, line := range []string{"acl delete --principal User:guest", "user delete guest", "group delete guest"} {
		out, errs, code := typed(t.Context(), line+" --yes --brokers "+lateDeleter(t))
		if code != 0 || !strings.Contains(out, "guest") {
			t.Errorf("%s: exit code %d, %s%s", line, code, out, errs)
		}
	}
}
