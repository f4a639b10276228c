//go:build system

package system

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

func TestConsoleQueue(t *testing.T) {
	c := startCluster(t, 1, steadyLease)
	run := func(stdin, line string) {
		command(t, stdin, harness.Binary(t, "raftsman"), append(strings.Fields(line), "--brokers", c.Kafka[0])...)
	}
	b := startBrowser(t)
	c.create("jobs", 1)
	run("", "topic create dlq.jobs --config errors.deadletterqueue.group.enable=true")
	run("", "group config set q+1 share.auto.offset.reset=earliest share.retry.backoff.ms=10m share.record.lock.duration.ms=1m")
	run("crop\nresize\nrotate\nblur\n", "produce jobs")
	worker := c.Client(kgo.ShareGroup("q+1"), kgo.ConsumeTopics("jobs"))
	jobs := worker.PollFetches(t.Context()).Records()
	settle := func(i int, how kgo.AckStatus) {
		jobs[i].Ack(how)
		if err := worker.FlushAcks(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	settle(0, kgo.AckReject)
	settle(2, kgo.AckRelease)

	b.open("http://" + c.HTTP[0] + "/ui/group?name=q%2B1")
	b.sees("[data-fact='In flight']", "2")
	b.sees("[data-fact='Waiting to retry']", "1")
	b.sees("[data-fact='Oldest job']", " s")
	b.sees("[data-fact=Dropped]", "1")
	b.sees("#settings", "earliest")
	b.sees("#letters", "no dead-letter topic")

	run("", "group config set q+1 errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true")
	settle(1, kgo.AckReject)
	b.sees("#letters", "resize")
	b.looks("queue")
	b.run(chromedp.Click("#letters > p > a", chromedp.ByQuery))
	b.sees(".status", "1 match")
	b.clean()
}
