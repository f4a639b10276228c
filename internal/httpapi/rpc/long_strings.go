package rpc

import (
	"connectrpc.com/connect"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/kafka"
)

// checkLengths refuses a request whose names or configurations do not fit into the Kafka requests that carry it out.
func checkLengths(msg any) error {
	topic, group := named(msg)
	texts := []string{topic}
	if group != nil {
		texts = append(texts, *group)
	}
	var configs map[string]string
	switch m := msg.(type) {
	case *v1.CreateTopicRequest:
		configs = m.Configs
	case *v1.AlterTopicConfigRequest:
		configs = m.Set
		texts = append(texts, m.Reset_...)
	}
	for name, value := range configs {
		texts = append(texts, name, value)
	}
	for _, text := range texts {
		if len(text) > kafka.MaxString {
			return refuse(connect.CodeInvalidArgument, "%.40q...: %w", text, kafka.ErrLongString)
		}
	}
	return nil
}
