package dashboard

import (
	"context"
	"errors"
	"fmt"
	"uuid"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// deletionRequest names a topic to delete or to empty.
type deletionRequest struct {
	Topic string    `json:"topic"`
	ID    uuid.UUID `json:"id"` // if set, a newer topic of the same name is left alone
}

func (in deletionRequest) find(ctx context.Context, c *call) (kadm.TopicDetail, error) {
	t, err := c.d.kafka.topic(ctx, in.Topic)
	switch {
	case err != nil:
	case t.IsInternal:
		err = badRequest{fmt.Errorf("only the nodes change %s", in.Topic)}
	case in.ID != uuid.Nil() && in.ID != uuid.UUID(t.ID):
		err = unknownError{fmt.Errorf("topic %q was deleted and created again: reload the page", in.Topic)}
	}
	return t, err
}

func deleteTopic(ctx context.Context, c *call, in deletionRequest) (any, error) {
	if err := c.d.opts.Gate.AuthorizeTopicDeletion(&c.caller, c.name, in.Topic); err != nil { // before find tells what exists
		return nil, err
	}
	t, err := in.find(ctx, c)
	if err != nil {
		return nil, err
	}
	return nil, c.asViewer(func(_ *kadm.Client, client *kgo.Client) error { return topicsOf(client).Delete(ctx, in.Topic, t.ID) })
}

func emptyTopic(ctx context.Context, c *call, in deletionRequest) (any, error) {
	if err := c.authorize(auth.Delete, auth.Topic(in.Topic)); err != nil {
		return nil, err
	}
	t, err := in.find(ctx, c)
	if err != nil {
		return nil, err
	}
	if _, err := c.d.kafka.admin(); err != nil { // it connects the client
		return nil, err
	}
	ends := make(map[int32]int64)
	for p := range t.Partitions {
		ends[p] = -1 // the high watermark
	}
	_, err = topicsOf(c.d.kafka.client).Trim(ctx, in.Topic, ends)
	return nil, c.audit(auth.Topic(in.Topic), "delete all records", err)
}

type groupRequest struct {
	Group string `json:"group"`
}

func deleteGroup(ctx context.Context, c *call, in groupRequest) (any, error) {
	if err := c.authorize(auth.Delete, auth.Group(in.Group)); err != nil {
		return nil, err
	}
	adm, err := c.d.kafka.admin()
	if err != nil {
		return nil, err
	}
	switch err = clientutil.DeleteGroup(ctx, adm, in.Group); {
	case errors.Is(err, kerr.GroupIDNotFound):
		err = unknownError{fmt.Errorf("group %q does not exist", in.Group)}
	case errors.Is(err, kerr.NonEmptyGroup):
		err = badRequest{errors.New("the group has members: stop them first")}
	}
	return nil, c.audit(auth.Group(in.Group), "delete", err)
}
