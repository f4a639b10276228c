package dashboard

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// transactions lists the transactional ids, or only those with an open transaction.
func (k *kafkaSide) transactions(ctx context.Context, open bool) (any, error) {
	if _, err := k.admin(); err != nil { // it opens the client
		return nil, err
	}
	return clientutil.ListTransactions(ctx, k.client, nil, open)
}

// transactions leaves out the ids and the topics that the viewer may not describe.
func (v *viewer) transactions(all []clientutil.Transaction) []clientutil.Transaction {
	visible := []clientutil.Transaction{}
	for _, t := range all {
		if v.sees(auth.Describe, auth.TransactionalID(t.ID)) {
			t.Partitions = visibleTopics(v, t.Partitions)
			visible = append(visible, t)
		}
	}
	return visible
}

type abortRequest struct {
	ID string `json:"id"`
}

func abortTransaction(ctx context.Context, c *call, in abortRequest) (any, error) {
	if err := c.authorize(auth.Write, auth.TransactionalID(in.ID)); err != nil {
		return nil, err
	}
	client, err := c.d.kafka.open()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	t, err := clientutil.AbortTransaction(ctx, client, in.ID)
	switch {
	case errors.Is(err, clientutil.ErrNoTransaction):
		err = unknownError{err}
	case errors.Is(err, clientutil.ErrDecided):
		err = badRequest{err}
	case err == nil && t.Started == nil:
		err = badRequest{fmt.Errorf("the transaction has already ended (%s)", t.State)}
	}
	return nil, c.audit(auth.TransactionalID(in.ID), "abort", err)
}
