package differential

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// produce writes a batchSpec to partition 0.
func produce(versions, topic, batch string) string {
	return fmt.Sprintf("Produce %s {Acks: -1, TimeoutMillis: 60000, Topics: {Topic: %s, Partitions: {Records: %s}}}", versions, topic, batch)
}

// fetch reads a partition. The fields of the partition and of the request end with a comma.
func fetch(versions, topic, partition, request string) string {
	return fmt.Sprintf("Fetch %s {%s Topics: {Topic: %s, Partitions: {PartitionMaxBytes: 100000, %s}}}", versions, request, topic, partition)
}

func listOffsets(versions, topic, partition, request string) string {
	return fmt.Sprintf("ListOffsets %s {ReplicaID: -1, TimeoutMillis: 60000, %s Topics: {Topic: %s, Partitions: {%s}}}", versions, request, topic, partition)
}

// learnEpoch sets $epoch to the leader epoch of a topic's partition 0.
func (s *session) learnEpoch(topic string) {
	s.set("epoch", s.must("Metadata 12 {Topics: {Topic: " + topic + "}}").(*kmsg.MetadataResponse).Topics[0].Partitions[0].LeaderEpoch)
}

func produceCases(s *session) {
	s.topic("@a", 2)
	s.ask("a batch", produce("3-13", "@a", "{Count: 2}"))
	s.ask("an old version", produce("0,2", "@a", "{}"))
	s.ask("an unknown topic", produce("3,12,13", "@none", "{}"))
	s.ask("an invalid topic name", produce("9", "'a b'", "{}"))
	s.ask("an internal topic", produce("9", "__consumer_offsets", "{}"))
	s.ask("the transactions' topic", produce("9", "__transaction_state", "{}"))
	s.ask("no topics", "Produce 9 {Acks: 1}")
	s.ask("acks=1", "Produce 9 {Acks: 1, Topics: {Topic: @a, Partitions: {Partition: 1, Records: {}}}}")
	s.ask("acks=2", "Produce 9 {Acks: 2, Topics: {Topic: @a, Partitions: {Records: {}}}}")
	s.ask("good and unknown partitions", "Produce 9,13 {Acks: 1, Topics: {Topic: @a, Partitions: [{Partition: 1, Records: {}}, {Partition: 2, Records: {}}, {Partition: -1, Records: {}}]}}")

	s.topic("@bad", 1, "max.message.bytes=1000")
	for _, c := range [][2]string{
		{"empty records", "''"}, {"a few bytes", "abc"}, {"a wrong checksum", "{BadCRC: true}"},
		{"a truncated batch", "{Cut: 3}"}, {"two batches", "{Copies: 2}"}, {"no records", "{Count: 0}"},
		{"magic 1", "{Magic: 1}"}, {"magic 3", "{Magic: 3}"}, {"a base offset", "{Offset: 5}"},
		{"too high a count", "{Count: 2, Miscount: 1}"}, {"too low a count", "{Count: 2, Miscount: -1}"},
		{"too high a count, compressed", "{Count: 2, Miscount: 1, Codec: 1}"}, {"gaps between offsets", "{Count: 2, Gap: 1}"},
		{"a control batch", "{Flags: 0x20}"}, {"an unknown codec", "{Flags: 5}"}, {"garbled gzip", "{Codec: 1, Garbled: true}"},
		{"garbled zstd", "{Codec: 4, Garbled: true}"}, {"too large", "{Size: 1000}"}, {"a time next year", "{Time: $start+31536000000}"},
		{"a producer without a sequence", "{Producer: 900001, Epoch: 0}"},
		{"a transactional batch without an id", "{Producer: 900002, Epoch: 0, Sequence: 0, Flags: 0x10}"},
		{"large, but compressed", "{Size: 5000, Codec: 1}"}, {"no timestamp", "{Time: -1}"},
		{"the append time flag", "{Flags: 8}"}, {"a delete horizon", "{Flags: 0x40}"},
	} {
		s.ask(c[0], produce("11", "@bad", c[1]), "BaseOffset")
	}
	s.ask("zstd", produce("6,7", "@bad", "{Codec: 4}"), "BaseOffset")

	s.topic("@compact", 1, "cleanup.policy=compact")
	s.ask("no key in a compacted topic", produce("7,8", "@compact", "{Count: 2, NoKey: true}"))
	s.topic("@recent", 1, "message.timestamp.before.max.ms=1000")
	s.ask("too old", produce("7,8", "@recent", "{}"))
	s.topic("@stamped", 1, "message.timestamp.type=LogAppendTime")
	s.ask("append time", produce("3,13", "@stamped", "{Time: $start+31536000000}"))
	s.ask("append time", fetch("12", "@stamped", "", ""))
	s.ask("append time, the first and a repeated batch", produce("10,11", "@stamped", "{Producer: 900004, Epoch: 0, Sequence: 0}"))
	s.topic("@copies", 1, "min.insync.replicas=2")
	s.ask("min.insync.replicas above the replicas", produce("9", "@copies", "{}"))
	s.topic("@unpacked", 1, "max.decompressed.message.bytes=100")
	s.ask("too large when decompressed", produce("11", "@unpacked", "{Size: 500, Codec: 1}"))
}

func idempotenceCases(s *session) {
	s.topic("@a", 1)
	s.ask("no transactional id", "InitProducerID 0-5 {ProducerID: -1, ProducerEpoch: -1}")
	s.ask("an existing producer", "InitProducerID 4 {ProducerID: $p1, ProducerEpoch: 0}")
	s.ask("an id without an epoch", "InitProducerID 4 {ProducerID: $p1, ProducerEpoch: -1}")
	write := func(what, producer string, epoch, sequence, count int) {
		s.ask(what, produce("11", "@a", fmt.Sprintf("{Producer: %s, Epoch: %d, Sequence: %d, Count: %d}", producer, epoch, sequence, count)))
	}
	write("the first batch", "$p1", 0, 0, 2)
	write("the same again", "$p1", 0, 0, 2)
	write("an overlap", "$p1", 0, 1, 2)
	write("a gap", "$p1", 0, 3, 1)
	for sequence := 2; sequence < 8; sequence++ {
		write(fmt.Sprint("sequence ", sequence), "$p1", 0, sequence, 1)
	}
	write("the fifth last again", "$p1", 0, 3, 1)
	write("the sixth last again", "$p1", 0, 2, 1)
	write("a new epoch that does not start at 0", "$p1", 1, 8, 1)
	write("a new epoch", "$p1", 1, 0, 1)
	write("the old epoch", "$p1", 0, 8, 1)
	s.ask("one producer", "DescribeProducers 0 {Topics: {Topic: @a, Partitions: 0}}")
	s.ask("unknown partitions", "DescribeProducers 0 {Topics: [{Topic: @a, Partitions: 7}, {Topic: @none, Partitions: 0}, {Topic: 'a b', Partitions: 0}]}")
	s.ask("idempotent batches", fetch("12", "@a", "FetchOffset: 7", ""))
	write("an unknown producer that does not start at 0", "$p2", 0, 5, 1)
}

func compressionCases(s *session) {
	for _, name := range []string{"producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"} {
		topic := "@" + name
		s.topic(topic, 1, "compression.type="+name)
		for codec := range codecs {
			s.must(produce("9", topic, fmt.Sprintf("{Count: 3, Size: 100, Codec: %d, Producer: 900003, Epoch: 0, Sequence: %d}", codec, 3*codec)))
		}
		s.ask("compression.type="+name, fetch("12", topic, "", ""))
	}
	s.ask("a zstd topic", fetch("9,10", "@zstd", "FetchOffset: 12", ""))
	s.ask("a zstd batch", fetch("9,10", "@producer", "FetchOffset: 12", ""))
	s.ask("a zstd topic", produce("6", "@zstd", "{}"))
	s.topic("@framing", 1)
	for i, name := range []string{"gzip", "snappy", "lz4", "zstd"} {
		s.ask("two streams of "+name, produce("9", "@framing", fmt.Sprintf("{Count: 3, Size: 100, Codec: %d, Split: true}", i+1)))
		s.ask("padded "+name, produce("9", "@framing", fmt.Sprintf("{Count: 3, Size: 100, Codec: %d, Padding: 20}", i+1)))
	}
	s.topic("@small", 1, "compression.type=uncompressed", "max.message.bytes=1000")
	s.ask("too large once it is uncompressed", produce("9", "@small", "{Size: 5000, Codec: 1}"))
	s.topic("@tight", 1, "compression.type=gzip", "max.message.bytes=1000")
	s.ask("too large until it is compressed", produce("9", "@tight", "{Size: 5000}"))
}

func fetchCases(s *session) {
	s.topic("@a", 2)
	s.learnEpoch("@a")
	s.ask("an empty partition", fetch("4,12", "@a", "", ""))
	for range 3 {
		s.must(produce("9", "@a", "{Count: 2, Size: 100}"))
	}
	s.ask("from the start", fetch("4-18", "@a", "", ""))
	s.ask("an old version", fetch("2,3", "@a", "", ""))
	s.ask("an unknown topic", fetch("4,12,13,18", "@none", "", ""))
	for _, c := range [][3]string{
		{"inside a batch", "FetchOffset: 3"}, {"at the end", "FetchOffset: 6"}, {"after the end", "FetchOffset: 7"}, {"offset -1", "FetchOffset: -1"},
		{"an unknown partition", "Partition: 2"}, {"partition -1", "Partition: -1"},
		{"a partition limit of 1", "PartitionMaxBytes: 1"}, {"a partition limit of 0", "PartitionMaxBytes: 0"}, {"a limit inside the second batch", "PartitionMaxBytes: 400"},
		{"a limit of 1", "", "MaxBytes: 1,"}, {"a limit of 0", "", "MaxBytes: 0,"}, {"more bytes wanted than exist", "", "MinBytes: 100000, MaxWaitMillis: 10,"},
		{"the leader's epoch", "CurrentLeaderEpoch: $epoch"}, {"a later epoch", "CurrentLeaderEpoch: $epoch+1"},
		{"read committed", "", "IsolationLevel: 1,"}, {"a rack", "", "Rack: r,"},
		{"the last fetched epoch", "FetchOffset: 2, LastFetchedEpoch: $epoch"}, {"a diverged log", "FetchOffset: 9, LastFetchedEpoch: $epoch"},
	} {
		s.ask(c[0], fetch("12,17", "@a", c[1], c[2]), "Epoch")
	}
	for _, id := range []string{"-2", "-7"} {
		s.ask("replica id "+id, fetch("12", "@a", "", "ReplicaID: "+id+","))
		s.ask("replica id "+id, fetch("17", "@a", "", "ReplicaState: {ID: "+id+"},"))
	}
	s.ask("no topics", "Fetch 12 {}")
	s.must("Produce 9 {Acks: -1, TimeoutMillis: 60000, Topics: {Topic: @a, Partitions: {Partition: 1, Records: {}}}}")
	s.ask("only the first partition exceeds the limit", "Fetch 12 {MaxBytes: 1, Topics: {Topic: @a, Partitions: [{Partition: 1, PartitionMaxBytes: 1000}, {PartitionMaxBytes: 1000}]}}")
	finish := s.begin("woken by a record", fetch("12", "@a", "FetchOffset: 6", "MinBytes: 1, MaxWaitMillis: 50000,"))
	s.must(produce("9", "@a", "{}"))
	finish()

	epochEnd := func(what, versions, topic, partition string) {
		s.ask(what, fmt.Sprintf("OffsetForLeaderEpoch %s {ReplicaID: -1, Topics: {Topic: %s, Partitions: {%s}}}", versions, topic, partition))
	}
	epochEnd("the current epoch", "2-4", "@a", "LeaderEpoch: $epoch")
	epochEnd("a later epoch", "4", "@a", "LeaderEpoch: $epoch+1")
	epochEnd("no epoch", "4", "@a", "LeaderEpoch: -1")
	epochEnd("a later leader", "4", "@a", "CurrentLeaderEpoch: $epoch+1, LeaderEpoch: $epoch")
	epochEnd("an unknown partition", "4", "@a", "Partition: 2")
	epochEnd("an unknown topic", "4", "@none", "")
}

func fetchSessionCases(s *session) {
	s.topic("@a", 2)
	s.must(produce("9", "@a", "{}"))
	s.ask("a new session", fetch("12", "@a", "", "SessionEpoch: 0,"))
	s.ask("a new position", fetch("12", "@a", "FetchOffset: 1", "SessionID: $s1, SessionEpoch: 1,"))
	s.ask("no change", "Fetch 12 {SessionID: $s1, SessionEpoch: 2}")
	s.ask("a wrong epoch", "Fetch 12 {SessionID: $s1, SessionEpoch: 7}")
	s.must(produce("9", "@a", "{}"))
	s.ask("a new record", "Fetch 12 {SessionID: $s1, SessionEpoch: 3}")
	s.ask("another partition", fetch("12", "@a", "Partition: 1", "SessionID: $s1, SessionEpoch: 4, ForgottenTopics: {Topic: @a, Partitions: 0},"))
	s.ask("ids in a session of names", fetch("13", "@a", "", "SessionID: $s1, SessionEpoch: 5,"))
	s.ask("closing", "Fetch 12 {SessionID: $s1, SessionEpoch: -1}")
	s.ask("a closed session", "Fetch 7,12 {SessionID: $s1, SessionEpoch: 5}")
	s.ask("a session without partitions", "Fetch 12 {SessionEpoch: 0}")
}

func listOffsetsCases(s *session) {
	s.topic("@a", 2)
	s.learnEpoch("@a")
	for _, offset := range []int{10, 50, 30} {
		s.must(produce("9", "@a", fmt.Sprintf("{Count: 3, Time: $start+%d}", offset)))
	}
	s.ask("latest", listOffsets("0-11", "@a", "Timestamp: -1", ""))
	s.ask("earliest", listOffsets("1,4,11", "@a", "Timestamp: -2", ""))
	s.ask("the highest timestamp", listOffsets("6,7,11", "@a", "Timestamp: -3", ""))
	s.ask("the local start", listOffsets("7,8", "@a", "Timestamp: -4", ""))
	s.ask("the tiered end", listOffsets("8,9", "@a", "Timestamp: -5", ""))
	s.ask("the first to upload", listOffsets("10,11", "@a", "Timestamp: -6", ""))
	for _, time := range []string{"-7", "0", "$start+11", "$start+20", "$start+52", "$start+53"} {
		s.ask("time "+time, listOffsets("1,11", "@a", "Timestamp: "+time, ""))
	}
	for _, time := range []string{"-1", "-2", "-3", "0"} {
		s.ask("time "+time+" in an empty partition", listOffsets("11", "@a", "Partition: 1, Timestamp: "+time, ""))
	}
	s.ask("an unknown topic", listOffsets("1,11", "@none", "Timestamp: -1", ""))
	s.ask("an unknown partition", listOffsets("11", "@a", "Partition: 2, Timestamp: -1", ""))
	s.ask("a later epoch", listOffsets("4,11", "@a", "CurrentLeaderEpoch: $epoch+1, Timestamp: -1", ""))
	s.ask("a partition twice", "ListOffsets 7 {ReplicaID: -1, Topics: {Topic: @a, Partitions: [{Timestamp: -1}, {Timestamp: -2}]}}")
}

func deleteRecordsCases(s *session) {
	s.topic("@a", 1)
	s.topic("@compact", 1, "cleanup.policy=compact")
	s.must(produce("9", "@a", "{Count: 5}"))
	s.must(produce("9", "@a", "{Count: 5, Time: $start+10}"))
	remove := func(what, versions, topic, partition string) {
		s.ask(what, fmt.Sprintf("DeleteRecords %s {TimeoutMillis: 60000, Topics: {Topic: %s, Partitions: {%s}}}", versions, topic, partition))
	}
	remove("inside a batch", "0-2", "@a", "Offset: $v+1")
	remove("below the start", "2", "@a", "Offset: 1")
	remove("after the end", "2", "@a", "Offset: 11")
	remove("offset -2", "2", "@a", "Offset: -2")
	remove("an unknown partition", "2", "@a", "Partition: 1")
	remove("an unknown topic", "2", "@none", "")
	remove("a compacted topic", "2", "@compact", "")
	remove("an internal topic", "2", "__consumer_offsets", "")
	s.ask("below the start", fetch("12", "@a", "FetchOffset: 2", ""))
	s.ask("at the start", fetch("12", "@a", "FetchOffset: 3", ""))
	s.ask("earliest", listOffsets("7", "@a", "Timestamp: -2", ""))
	s.ask("a time below the start", listOffsets("7", "@a", "Timestamp: 0", ""))
	remove("everything", "2", "@a", "Offset: -1")
	s.ask("a time, with nothing left", listOffsets("7", "@a", "Timestamp: 0", ""))
	s.ask("with nothing left", produce("9", "@a", "{}"))
}
