package node

import (
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

// budgets bound the memory of what clients can create.
type budgets struct {
	groups, transactions, producers, shares, metadata, connections *budget.Budget
}

// budgetSetting is how one budget is configured.
type budgetSetting struct {
	name, flag string
	size       int64
	budget     **budget.Budget
}

func (b *budgets) settings(c *Config) []budgetSetting {
	return []budgetSetting{
		{"groups", "--max-group-memory", c.MaxGroupMemory, &b.groups},
		{"transactions", "--max-transaction-memory", c.MaxTransactionMemory, &b.transactions},
		{"producers", "--max-producer-memory", c.MaxProducerMemory, &b.producers},
		{"shares", "--max-share-memory", c.MaxShareMemory, &b.shares},
		{"metadata", "--max-metadata-memory", c.MaxMetadataMemory, &b.metadata},
		{"connections", "--max-connection-memory", c.MaxConnectionMemory, &b.connections},
	}
}

func (c *Config) validateBudgets(p *problems) {
	for _, s := range new(budgets).settings(c) {
		if s.size < 1<<20 {
			p.add(s.flag, s.size, "use %d (1 MiB) or more, or 0 for a share of the memory limit", 1<<20)
		}
	}
}

func (n *Node) openBudgets() error {
	n.clients = fair.NewTable()
	all := new(budget.Collector)
	for _, s := range n.budgets.settings(&n.cfg) {
		*s.budget = budget.New(s.name, s.flag, s.size, n.log, n.cfg.board)
		all.Budgets = append(all.Budgets, *s.budget)
	}
	budget.Pool(all.Budgets...)
	n.budgets.groups.ShareBy(n.clients, fair.Groups)
	n.budgets.transactions.ShareBy(n.clients, fair.Transactions)
	n.budgets.producers.ShareBy(n.clients, fair.Producers)
	n.budgets.shares.ShareBy(n.clients, fair.Shares)
	n.budgets.metadata.ShareBy(n.clients, fair.Metadata)
	return n.metrics.Register(all)
}
