package proxy

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka"
)

// describeLogDirs asks all nodes: each directory has its node before its path.
func (s *session) describeLogDirs(call *kafka.Call, req *kmsg.DescribeLogDirsRequest) {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	s.allNodes(call, req, func(node int32, r kmsg.Response, err error) {
		if err != nil {
			d := kmsg.NewDescribeLogDirsResponseDir()
			d.Dir, d.ErrorCode = fmt.Sprintf("%d:", node), kerr.RequestTimedOut.Code
			resp.Dirs = append(resp.Dirs, d)
			return
		}
		one := r.(*kmsg.DescribeLogDirsResponse)
		resp.ErrorCode = cmp.Or(resp.ErrorCode, one.ErrorCode)
		for _, d := range one.Dirs {
			d.Dir = fmt.Sprintf("%d:%s", node, d.Dir)
			resp.Dirs = append(resp.Dirs, d)
		}
	})
	call.Reply(resp)
}

// alterReplicaLogDirs asks the node that a directory has before its path.
func (s *session) alterReplicaLogDirs(call *kafka.Call, req *kmsg.AlterReplicaLogDirsRequest) {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	for i := range req.Dirs {
		resp.Topics = append(resp.Topics, s.alterLogDir(call, req, &req.Dirs[i])...)
	}
	call.Reply(resp)
}

func (s *session) alterLogDir(call *kafka.Call, req *kmsg.AlterReplicaLogDirsRequest, d *kmsg.AlterReplicaLogDirsRequestDir) []kmsg.AlterReplicaLogDirsResponseTopic {
	number, path, _ := strings.Cut(d.Dir, ":")
	node, err := strconv.ParseInt(number, 10, 32)
	code := kerr.LogDirNotFound.Code
	if _, there := s.g.view.address(int32(node)); err == nil && there {
		one := *req
		one.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: path, Topics: d.Topics}}
		resp, err := s.ask(int32(node), &one, call.ClientID(), anyLimit)
		if err == nil {
			return resp.(*kmsg.AlterReplicaLogDirsResponse).Topics
		}
		code = kerr.RequestTimedOut.Code
	}
	var topics []kmsg.AlterReplicaLogDirsResponseTopic
	for i := range d.Topics {
		rt := kmsg.NewAlterReplicaLogDirsResponseTopic()
		rt.Topic = d.Topics[i].Topic
		for _, index := range d.Topics[i].Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: index, ErrorCode: code})
		}
		topics = append(topics, rt)
	}
	return topics
}
