package kafkacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
)

// configRow is a setting of a topic or a group, or of the nodes that agree on it.
type configRow struct {
	Name     string  `json:"name"`
	Value    string  `json:"value"`
	Source   string  `json:"source"`
	ReadOnly bool    `json:"read_only"`
	Nodes    []int32 `json:"nodes,omitempty"`
}

const defaultSource = "default"

var sourceNames = map[config.Source]string{
	config.DynamicTopic: "topic", config.DynamicGroup: "group", config.DynamicBroker: "node", config.DynamicDefaultBroker: "cluster", config.StaticBroker: "flag",
}

func (c *configFlags) getCommand(cmd *cobra.Command) *cobra.Command {
	var all bool
	cmd.Flags().BoolVar(&all, "all", !c.ofBrokers(), "also show the settings that are at their default or read-only")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		resource, names := c.resource(args)
		if err := c.checkNames(names); err != nil {
			return err
		}
		return c.kafka.AdminWith(cmd, nil, func(ctx context.Context, adm *kadm.Client, client *kgo.Client) error {
			var rows []configRow
			nodes, err := c.locate(ctx, cmd, adm, resource.Name)
			switch {
			case err != nil:
			case !c.ofBrokers():
				rows, err = configRows(ctx, client, resource, names)
			default:
				rows, err = brokerRows(ctx, client, nodes, names)
			}
			if err != nil && len(rows) == 0 {
				return err
			}
			if !all && len(names) == 0 {
				rows = slices.DeleteFunc(rows, func(r configRow) bool { return r.Source == defaultSource || r.ReadOnly })
			}
			return errors.Join(output.Render(cmd, c.format, output.ListOf(rows), func(w io.Writer) { c.table(w, rows) }), err)
		})
	}
	return c.bind(cmd)
}

func configRows(ctx context.Context, client *kgo.Client, resource clientutil.ConfigResource, names []string) (rows []configRow, err error) {
	ctx, cancel := dial.WithTimeout(ctx, cmdutil.BrokerTimeout)
	defer cancel()
	settings, err := resource.Describe(ctx, client, names)
	if err != nil {
		return nil, fmt.Errorf("get the settings: %w", err)
	}
	for _, s := range settings {
		row := configRow{Name: s.Name, Source: defaultSource, ReadOnly: s.ReadOnly}
		if s.Value != nil {
			row.Value, row.Source = *s.Value, cmp.Or(sourceNames[config.Source(s.Source)], defaultSource)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// brokerRows asks each node. With an error, it still returns the answers of the others.
func brokerRows(ctx context.Context, client *kgo.Client, nodes []int32, names []string) (merged []configRow, failed error) {
	for _, node := range nodes {
		rows, err := configRows(ctx, client, clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeBroker, Name: fmt.Sprint(node)}, names)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("node %d: %w", node, err))
		}
		for _, row := range rows {
			i := slices.IndexFunc(merged, func(r configRow) bool { return r.Name == row.Name && r.Value == row.Value && r.Source == row.Source })
			if i < 0 {
				i, merged = len(merged), append(merged, row)
			}
			merged[i].Nodes = append(merged[i].Nodes, node)
		}
	}
	slices.SortStableFunc(merged, func(a, b configRow) int { return cmp.Compare(a.Name, b.Name) })
	return merged, failed
}

func (c *configFlags) table(w io.Writer, rows []configRow) {
	if !c.ofBrokers() {
		output.Heading(w, "SETTING", output.Essential("VALUE"), "SOURCE")
	} else {
		output.Heading(w, "SETTING", output.Essential("VALUE"), "SOURCE", "NODES")
	}
	for _, r := range rows {
		if unit := config.WithUnit(r.Name, r.Value); unit != "" {
			r.Value += " = " + unit
		}
		if r.ReadOnly {
			r.Source += " (read-only)"
		}
		cells := []any{r.Name, output.OrDash(r.Value), r.Source}
		if c.ofBrokers() {
			cells = append(cells, output.Numbers(r.Nodes))
		}
		output.Cells(w, cells...)
	}
}
