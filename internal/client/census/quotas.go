package census

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Quotas are all quotas of a cluster.
type Quotas struct {
	Limits map[auth.Entity]auth.Limits
	// Foreign describes the entities with a type that raftsman does not have.
	Foreign []string
}

func (c *Census) readQuotas(ctx context.Context, client *kgo.Client) error {
	quotas, err := ReadQuotas(ctx, client)
	if err == nil {
		c.Quotas = quotas
	}
	return err
}

// ReadQuotas reads only that part of a census.
func ReadQuotas(ctx context.Context, client kmsg.Requestor) (Quotas, error) {
	resp, err := new(kmsg.DescribeClientQuotasRequest).RequestWith(ctx, client)
	if err != nil {
		return Quotas{}, err
	}
	all := Quotas{Limits: map[auth.Entity]auth.Limits{}}
	for _, entry := range resp.Entries {
		entity, known := entityOf(entry.Entity)
		if !known {
			all.Foreign = append(all.Foreign, entityText(entry.Entity))
			continue
		}
		all.Limits[entity] = auth.Limits{}
		for _, v := range entry.Values {
			all.Limits[entity][v.Key] = v.Value
		}
	}
	slices.Sort(all.Foreign)
	return all, clientutil.Code(resp.ErrorCode, resp.ErrorMessage)
}

func entityOf(components []kmsg.DescribeClientQuotasResponseEntryEntity) (e auth.Entity, known bool) {
	matched := 0
	for _, part := range e.Parts() {
		for _, given := range components {
			if given.Type != part.Type {
				continue
			}
			matched++
			*part.Selector = auth.Default()
			if given.Name != nil {
				*part.Selector = auth.Named(*given.Name)
			}
		}
	}
	return e, matched == len(components)
}

func entityText(components []kmsg.DescribeClientQuotasResponseEntryEntity) string {
	var parts []string
	for _, c := range components {
		parts = append(parts, c.Type+"="+*cmp.Or(c.Name, new(userinput.DefaultEntity)))
	}
	return strings.Join(parts, " ")
}
