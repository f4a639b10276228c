package node

import (
	"time"

	"github.com/raftsman/raftsman/internal/coordinator/transactions"
	"github.com/raftsman/raftsman/internal/model/config"
)

// transactionConfig reads the broker configurations of transactions.
func (n *Node) transactionConfig() transactions.Config {
	brokers := n.replicas.Configs(n.store.View())
	millis := func(name string) time.Duration {
		e, _ := brokers.Broker(name)
		return time.Duration(config.Number(e.Value)) * time.Millisecond
	}
	return transactions.Config{MaxTimeout: millis("transaction.max.timeout.ms"), Expiration: millis("transactional.id.expiration.ms")}
}
