package clientutil

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Quota is an entity with its limits.
type Quota struct {
	User     string      `json:"user,omitempty"`
	ClientID string      `json:"client_id,omitempty"`
	IP       string      `json:"ip,omitempty"`
	Limits   auth.Limits `json:"limits"`
}

// ListQuotas returns all quotas.
func ListQuotas(ctx context.Context, adm *kadm.Client) ([]Quota, error) {
	described, err := adm.DescribeClientQuotas(ctx, false, nil)
	quotas := []Quota{}
	for _, d := range described {
		q := Quota{Limits: make(auth.Limits)}
		for _, part := range d.Entity {
			if field := map[string]*string{"user": &q.User, "client-id": &q.ClientID, "ip": &q.IP}[part.Type]; field != nil {
				*field = *cmp.Or(part.Name, new(userinput.DefaultEntity))
			}
		}
		for _, v := range d.Values {
			q.Limits[v.Key] = v.Value
		}
		quotas = append(quotas, q)
	}
	return quotas, err
}

// QuotaChange sets and removes limits of one entity.
type QuotaChange struct {
	entity auth.Entity
	entry  kadm.AlterClientQuotaEntry
}

// NewQuotaChange takes names as people type them, or as ListQuotas returns them.
func NewQuotaChange(user, clientID, ip string) (*QuotaChange, error) {
	entity, err := userinput.Entity(user, clientID, ip)
	c := &QuotaChange{entity: entity}
	for _, p := range entity.Parts() {
		if p.Default {
			c.entry.Entity = append(c.entry.Entity, kadm.ClientQuotaEntityComponent{Type: p.Type})
		} else if p.Present {
			c.entry.Entity = append(c.entry.Entity, kadm.ClientQuotaEntityComponent{Type: p.Type, Name: &p.Name})
		}
	}
	return c, err
}

// Set adds a limit, such as 10MiB. The value "none" removes the limit, and "" leaves it as it is.
func (c *QuotaChange) Set(name, value string) (err error) {
	value = strings.TrimSpace(value)
	if value == "" {
		return nil
	}
	op := kadm.AlterClientQuotaOp{Key: name, Remove: value == "none"}
	if err = c.entity.CheckQuota(name); err == nil && !op.Remove {
		if op.Value, err = ParseRate(name, value); err == nil {
			err = auth.Limits{name: op.Value}.Validate(c.entity)
		}
	}
	if err == nil {
		c.entry.Ops = append(c.entry.Ops, op)
	}
	return err
}

// Empty reports whether no limit would change.
func (c *QuotaChange) Empty() bool { return len(c.entry.Ops) == 0 }

// Check refuses to set a limit that would apply to nobody. Removing one is always allowed.
func (c *QuotaChange) Check() error {
	if slices.ContainsFunc(c.entry.Ops, func(op kadm.AlterClientQuotaOp) bool { return !op.Remove }) {
		return userinput.CheckEntity(c.entity)
	}
	return nil
}

// Current returns the limits that the entity has before the change.
func (c *QuotaChange) Current(ctx context.Context, adm *kadm.Client) (auth.Limits, error) {
	var match []kadm.DescribeClientQuotaComponent
	for _, part := range c.entry.Entity {
		component := kadm.DescribeClientQuotaComponent{Type: part.Type, MatchName: part.Name, MatchType: kmsg.QuotasMatchTypeExact}
		if part.Name == nil {
			component.MatchType = kmsg.QuotasMatchTypeDefault
		}
		match = append(match, component)
	}
	described, err := adm.DescribeClientQuotas(ctx, true, match)
	limits := make(auth.Limits)
	for _, d := range described {
		for _, v := range d.Values {
			limits[v.Key] = v.Value
		}
	}
	return limits, err
}

// Apply sends the change.
func (c *QuotaChange) Apply(ctx context.Context, adm *kadm.Client) error {
	altered, err := adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{c.entry})
	for _, a := range altered {
		err = errors.Join(err, Explain(a.Err, a.ErrMessage))
	}
	return err
}

// ParseRate reads the value of a quota. A byte rate may have a unit.
func ParseRate(name, text string) (float64, error) {
	if value, err := strconv.ParseFloat(text, 64); err == nil {
		return value, nil
	}
	bytes, err := units.ParseSize(text)
	if err != nil || !strings.HasSuffix(name, "_byte_rate") {
		return 0, errors.New("it is not a number")
	}
	return float64(bytes), nil
}
