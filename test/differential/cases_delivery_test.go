package differential

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func shareSessionCases(s *session) {
	s.queue(2)
	s.topic("@b", 1)
	a := s.shareGroup("@g", earliest)
	req, text := a.acquire("ShareFetch 1", "")
	s.record(req, "a batch", text)
	a.poll("nothing new", "")
	a.poll("no partitions named", "Topics: []")
	a.ask("no partitions", "ShareAcknowledge 1", "")
	for _, api := range []string{"ShareFetch 2", "ShareAcknowledge 2"} {
		for _, c := range [][2]string{
			{"a later epoch", "ShareSessionEpoch: 9999"}, {"an earlier epoch", "ShareSessionEpoch: 1"}, {"epoch -2", "ShareSessionEpoch: -2"},
			{"no session", "MemberID: x"}, {"closing no session", "MemberID: x, ShareSessionEpoch: -1"}, {"another group", "GroupID: @none"},
			{"a null group", "GroupID: null"}, {"an empty group", "GroupID: ''"}, {"a null member", "MemberID: null"}, {"an empty member", "MemberID: ''"},
			{"a long member id", "MemberID: " + strings.Repeat("m", 37)}, {"acknowledgements in epoch 0", acknowledging(span(0, 0, accept)) + "ShareSessionEpoch: 0"},
		} {
			a.ask(c[0], api, c[1])
		}
	}
	a.poll("the session has survived", "")
	a.poll("a new session of the same member", "ShareSessionEpoch: 0")
	a.ask("a record of the replaced session", "ShareAcknowledge 1", acknowledging(span(0, 0, accept)))
	a.poll("forget the partition", "Topics: [], ForgottenTopicsData: {TopicID: @a, Partitions: 0}")
	s.must(produce("11", "@a", "{Count: 3}"))
	a.poll("a forgotten partition", "Topics: []")
	a.acknowledge("a forgotten partition", span(1, 1, accept))
	a.take("the partition again", "")
	a.poll("close", acknowledging(span(2, 2, accept))+"ShareSessionEpoch: -1")
	a.poll("a closed session", "ShareSessionEpoch: 1")
	b := s.worker("@g", "b")
	b.take("what a closed session held, by a stranger to the group", "")
	b.ask("close", "ShareAcknowledge 2", acknowledging(span(3, 3, accept))+"ShareSessionEpoch: -1")
	a.take("after the second close", "")
	a.link.disconnect()
	b.take("what a lost connection held", "")
	a.poll("the session of a lost connection", "")

	for i, c := range [][4]string{
		{"an unknown topic", "@g", "@none", "0"}, {"an unknown partition", "@g", "@a", "1"}, {"a negative partition", "@g", "@a", "-1"},
		{"a topic without a subscription", "@g", "@b", "0"}, {"an unknown group", "@none", "@a", "0"},
	} {
		w, partition := s.worker(c[1], fmt.Sprint("w", i)), fmt.Sprintf("Topics: {TopicID: %s, Partitions: {Partition: %s", c[2], c[3])
		w.take(c[0], partition+"}}")
		w.call("ShareFetch 2", "Topics: [], ShareSessionEpoch: 0")
		w.ask(c[0], "ShareAcknowledge 2", partition+", AcknowledgementBatches: "+span(0, 0, accept)+"}}")
	}
	s.worker("@g", "idle").poll("a session without partitions", "Topics: []")
}

func acquisitionCases(s *session) {
	s.queue(3, 3, 3, 3)
	for i, c := range [][2]string{
		{"one record", "MaxRecords: 1"}, {"a whole batch", "MaxRecords: 3"}, {"into the second batch", "MaxRecords: 4"},
		{"strictly one record", only(1)}, {"strictly four records", only(4)}, {"a strict limit and a batch size", only(8) + "BatchSize: 2"},
		{"batch size 1", "MaxRecords: 9, BatchSize: 1"}, {"batch size 4", "MaxRecords: 9, BatchSize: 4"}, {"batch size 0", "MaxRecords: 9, BatchSize: 0"},
		{"one byte", "MaxBytes: 1"}, {"bytes for two batches", "MaxBytes: 200"}, {"more bytes than there are", "MaxRecords: 3, MinBytes: 100000"},
	} {
		w := s.shareGroup(fmt.Sprint("@g", i), earliest)
		w.take(c[0], c[1])
		w.take("the rest after "+c[0], "")
	}
	w := s.shareGroup("@g", earliest)
	w.take("the first batch", "MaxRecords: 1")
	w.poll("no records", "MaxRecords: 0")
	w.poll("a negative number of records", "MaxRecords: -1")
	w.poll("no bytes", "MaxBytes: 0")
	w.poll("an unknown mode", "ShareAcquireMode: 2")
}

func acknowledgementCases(s *session) {
	s.queue(10)
	a, b := s.shareGroup("@g", earliest), s.worker("@g", "b")
	a.take("a batch", "")
	b.poll("locked records", "")
	b.acknowledge("another member's record", span(0, 0, accept))
	for _, c := range [][]string{
		{"no offsets"}, {"reversed offsets", span(2, 1, accept)}, {"descending ranges", span(2, 3, accept), span(0, 1, accept)},
		{"overlapping ranges", span(0, 2, accept), span(1, 3, accept)}, {"ranges that share an offset", span(0, 1, accept), span(1, 2, accept)},
		{"no type", span(0, 0)}, {"too few types", span(0, 2, accept, accept)}, {"an unknown type", span(0, 0, 5)}, {"a negative type", span(0, 0, -1)},
		{"a negative offset", span(-1, -1, accept)}, {"beyond the end", span(20, 20, accept)}, {"across the end", span(9, 10, accept)},
	} {
		a.acknowledge(c[0], c[1:]...)
	}
	a.poll("an unknown type", acknowledging(span(0, 0, 5)))
	a.acknowledge("each type", span(1, 4, accept, release, reject, gap))
	s.ask("after each type", shareOffsets("0,1", "@g", "null"))
	for i, state := range []string{"an accepted", "a released", "a rejected", "a skipped"} {
		a.acknowledge(state+" record", span(i+1, i+1, accept))
	}
	b.take("the released record", "")
	a.poll("an accepted record", acknowledging(span(1, 1, accept)))
	a.acknowledge("a held and an accepted record", span(0, 0, accept), span(1, 1, accept))
	a.acknowledge("the held record alone", span(0, 0, accept))
	a.acknowledge("below the start", span(0, 0, release))
	s.ask("a start that has moved", shareOffsets("1", "@g", "null"))
	b.acknowledge("across the start", span(0, 2, accept))
	a.poll("the rest", acknowledging(span(5, 9, accept)))
	s.ask("all done", shareOffsets("1", "@g", "null"))
	a.acknowledge("nothing in flight", span(10, 10, accept))
	s.must(produce("11", "@a", "{Count: 2}"))
	s.ask("new records", shareOffsets("1", "@g", "null"))
}

func renewalCases(s *session) {
	s.queue(3, 1)
	const flag, nothing = "IsRenewAck: true, ", "MinBytes: 0, MaxBytes: 0, MaxRecords: 0, BatchSize: 0, "
	a, renewal := s.shareGroup("@g", earliest, "share.record.lock.duration.ms=50000"), acknowledging(span(0, 2, renew))
	a.take("a batch", "MaxRecords: 1")
	a.ask("a renewal", "ShareAcknowledge 2", flag+renewal)
	a.ask("a renewal", "ShareAcknowledge 1", renewal)
	a.ask("no flag", "ShareAcknowledge 2", renewal)
	a.poll("a renewal", flag+nothing+renewal)
	a.ask("mixed types", "ShareAcknowledge 2", flag+acknowledging(span(0, 1, renew, accept)))
	a.ask("an accepted record", "ShareAcknowledge 2", flag+renewal)
	a.ask("the flag alone", "ShareAcknowledge 2", flag+acknowledging(span(0, 0, accept)))
	for _, field := range []string{"MinBytes", "MaxBytes", "MaxRecords", "MaxWaitMillis", "BatchSize"} {
		a.poll("a renewal with "+field, flag+nothing+acknowledging(span(2, 2, renew))+field+": 1")
	}
	a = s.shareGroup("@off", earliest, "share.renew.acknowledge.enable=false")
	a.take("a group without renewals", "")
	a.ask("a group without renewals", "ShareAcknowledge 2", flag+renewal)

	a = s.shareGroup("@short", earliest, "share.record.lock.duration.ms=1000")
	a.take("a short lock", "")
	s.worker("@short", "b").take("an expired lock", "")
	a.acknowledge("an expired lock", span(0, 3, accept))
}

var acquired = regexp.MustCompile(`(\d+)-(\d+)x\d+`)

// redeliveryCases release whatever they get, until the last record has reached the limit.
func redeliveryCases(s *session) {
	s.queue(8)
	for _, limit := range []int{2, 3, 5, 6} {
		w := s.shareGroup(fmt.Sprint("@g", limit), earliest, fmt.Sprint("share.delivery.count.limit=", limit))
		for history := ""; ; {
			req, text := w.acquire("ShareFetch 2", "")
			var spans []string
			for _, m := range acquired.FindAllStringSubmatch(text, -1) {
				spans = append(spans, span(int(s.number(m[1])), int(s.number(m[2])), release))
			}
			w.call("ShareAcknowledge 2", acknowledging(spans...))
			history += fmt.Sprint(acquired.FindAllString(text, -1))
			if len(spans) == 0 || strings.Contains(text, fmt.Sprint("7x", limit)) {
				s.record(req, fmt.Sprint("all deliveries with the limit ", limit), history)
				break
			}
		}
		w.poll(fmt.Sprint("after the limit ", limit), "")
	}
}

func windowCases(s *session) {
	s.queue(60, 60, 60, 60)
	for _, mode := range [][2]string{{"batches", ""}, {"strict", only(500)}} {
		w := s.shareGroup("@"+mode[0], earliest, "share.partition.max.record.locks=100")
		w.take(mode[0]+", up to the window", mode[1])
		w.poll(mode[0]+", a full window", mode[1])
		w.acknowledge(mode[0]+", all but the first", span(1, 99, accept))
		w.poll(mode[0]+", the first holds the window", mode[1])
		w.acknowledge(mode[0]+", release the first", span(0, 0, release))
		w.take(mode[0]+", a redelivery in a full window", mode[1])
		w.acknowledge(mode[0]+", accept the first", span(0, 0, accept))
		w.take(mode[0]+", the window has moved", mode[1])
	}
}

func shareIsolationCases(s *session) {
	s.queue(1)
	p := protocols[1]
	s.initialize("@x", "")
	for _, commit := range []bool{false, true} {
		p.write(s)
		p.finish(s, commit, false)
	}
	p.write(s)
	s.shareGroup("@all", earliest).take("read_uncommitted", "")
	w := s.shareGroup("@g", earliest, "share.isolation.level=read_committed")
	w.take("read_committed", "")
	w.poll("an open transaction", "")
	w.acknowledge("an aborted record", span(1, 1, accept))
	p.finish(s, true, false)
	w.take("after the commit", "")
}

func shareStartCases(s *session) {
	s.topic("@a", 1)
	s.must(produce("11", "@a", "{Count: 4, Time: $start-7200000}"))
	s.must(produce("11", "@a", "{Count: 4}"))
	s.shareGroup("@hour", "share.auto.offset.reset=by_duration:PT1H").take("the last hour", "")
	s.shareGroup("@day", "share.auto.offset.reset=by_duration:P1D").take("the last day", "")

	w := s.shareGroup("@g", earliest)
	w.take("earliest", "MaxRecords: 1")
	s.must("DeleteRecords 2 {TimeoutMillis: 60000, Topics: {Topic: @a, Partitions: {Offset: 6}}}")
	w.take("after the log start has passed", "")
	w.acknowledge("deleted records", span(0, 3, release))
	w.poll("released and deleted records", "")
	s.shareGroup("@late", earliest).take("a log start within a batch", "")

	// No response says when the start has been chosen, so records are added until one arrives.
	w = s.shareGroup("@latest")
	for range 1000 {
		req, text := w.call("ShareFetch 2", "MaxWaitMillis: 50")
		if m := acquired.FindStringSubmatch(text); m != nil {
			s.record(req, "latest skips the old records", fmt.Sprint(s.number(m[1]) >= 8))
			return
		}
		s.must(produce("11", "@a", "{}"))
	}
	s.Error("a group that starts at the end gets no new records")
}

func deadLetterCases(s *session) {
	s.queue(3)
	for _, copied := range []bool{false, true} {
		name := fmt.Sprint("copy-", copied)
		topic := s.expand("dlq.@" + name)
		s.topic(topic, 1, "errors.deadletterqueue.group.enable=true")
		w := s.shareGroup("@"+name, earliest, "share.delivery.count.limit=2",
			"errors.deadletterqueue.topic.name="+topic, fmt.Sprint("errors.deadletterqueue.copy.record.enable=", copied))
		w.take(name, "")
		w.acknowledge(name, span(0, 2, reject, gap, release))
		s.deadLetter(name+", a rejected record", topic, 0)
		w.take(name+", the last delivery", "")
		w.acknowledge(name+", the last delivery", span(2, 2, release))
		s.deadLetter(name+", an exhausted record", topic, 1)
	}
}

// deadLetter is a case that waits for a record, and compares its contents.
func (s *session) deadLetter(what, topic string, offset int64) {
	request := fetch("12", topic, fmt.Sprint("FetchOffset: ", offset), "MinBytes: 1, MaxWaitMillis: 1000,")
	s.await("RecordBatches", request)
	raw := &s.must(request).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, raw, kgo.DefaultDecompressor(), nil)
	s.check(got.Err)
	var all []string
	for _, r := range got.Records {
		all = append(all, fmt.Sprintf("Key=%q Value=%q Null=%t Timestamp=%s Headers=%s",
			r.Key, r.Value, r.Key == nil && r.Value == nil, s.renderNumber("Timestamp", r.Timestamp.UnixMilli()), r.Headers))
	}
	s.record(s.requests(request)[0], what, strings.ReplaceAll(fmt.Sprint(all), s.prefix, "@"))
}
