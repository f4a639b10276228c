package testcluster

import (
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// resetsOwnPartitions leaves alone a partition in which the group has no offset, as the command does.
func (c console) resetsOwnPartitions() {
	c.c.create(c.T, c.adm, "shared", 3)
	mustSucceed(c.T, c.adm.CommitAllOffsets(c.Context(), "part", kadm.Offsets{"shared": {1: {Topic: "shared", Partition: 1, LeaderEpoch: -1}}}))
	c.want("reset-group", `{"group":"part","to":"end"}`, http.StatusOK, `"plan":[{"topic":"shared","partition":1,"from":0,"to":0}]`)
}

func (c console) producesKeys() {
	topic := "{" + c.topic("keyed", 0)
	c.want("alter-topic", topic+`,"config":{"cleanup.policy":"compact"},"accept_loss":true}`, http.StatusOK, "")
	c.want("produce", topic+"}", http.StatusBadRequest, "a tombstone needs a key")
	c.want("produce", topic+`,"key":"0xf","key_hex":true}`, http.StatusBadRequest, "such as 0x00ff")
	c.want("produce", topic+`,"key":"0x00ff","key_hex":true}`, http.StatusOK, `"offset":0`)
	if key := c.c.Client(kgo.ConsumeTopics("keyed")).PollFetches(c.Context()).Records()[0].Key; string(key) != "\x00\xff" {
		c.Errorf("the key is %q", key)
	}
	testwait.True(c.T, "the topic to be compacted", func() bool {
		_, response := c.post("produce", topic+`,"value":"x"}`)
		return strings.Contains(response, "compacted, so each record needs a key")
	})
}

func (c console) refusesLetterLoop() {
	worker, settle := c.queue("dlq.loop", 1, "")
	defer worker.Close()
	settle(kgo.AckAccept, 0)
	optIn := `{"topic":"dlq.loop","config":{"errors.deadletterqueue.group.enable":`
	c.want("alter-topic", optIn+`"true"}}`, http.StatusOK, "")
	c.want("alter-group", `{"group":"dlq.loop","config":{"errors.deadletterqueue.topic.name":"dlq.loop"}}`, http.StatusBadRequest, "the group reads it")
	c.want("alter-topic", optIn+`"false"},"dry_run":true}`, http.StatusOK, "stops at its next failed job")
}
