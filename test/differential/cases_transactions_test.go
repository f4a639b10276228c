package differential

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// protocol is a generation of transactional clients, with the versions that it sends.
type protocol struct {
	name                  string
	produce, offsets, end string
	explicit              bool // it adds partitions and groups with requests of their own
}

var protocols = []protocol{{"txn1", "11", "3", "3", true}, {"txn2", "12", "5", "5", false}}

// holder names the present producer of the transactional id $x, whose next sequence is $seq.
const holder = "TransactionalID: $x, ProducerID: $id, ProducerEpoch: $epoch, "

func initProducer(versions, fields string) string {
	return fmt.Sprintf("InitProducerID %s {TransactionalID: $x, TransactionTimeoutMillis: 600000, %s}", versions, fields)
}

func addPartition(versions, fields string) string {
	return fmt.Sprintf("AddPartitionsToTxn %s {%s Topics: {Topic: @a, Partitions: 0}, %s}", versions, holder, fields)
}

func writeInTransaction(versions, batch string) string {
	return fmt.Sprintf("Produce %s {TransactionID: $x, Acks: -1, TimeoutMillis: 60000, Topics: {Topic: @a, Partitions: {Records: "+
		"{Flags: 0x10, Producer: $id, Epoch: $epoch, Sequence: $seq, %s}}}}", versions, batch)
}

func commitInTransaction(versions, fields string) string {
	return fmt.Sprintf("TxnOffsetCommit %s {%s Group: @g, Topics: {Topic: @a, Partitions: {Offset: 7}}, %s}", versions, holder, fields)
}

func endTransaction(versions string, commit bool) string {
	return fmt.Sprintf("EndTxn %s {%s Commit: %t}", versions, holder, commit)
}

const describeTransaction = "DescribeTransactions 0 {TransactionalIDs: $x}"

// initialize makes a new producer the holder of an id.
func (s *session) initialize(id, fields string) {
	s.set("x", s.expand(id))
	resp := s.must(initProducer("4", fields)).(*kmsg.InitProducerIDResponse)
	s.become(resp.ProducerID, resp.ProducerEpoch)
}

func (s *session) become(id int64, epoch int16) {
	s.set("id", id)
	s.set("epoch", epoch)
	s.set("seq", 0)
}

// awaitMarkers waits until $x is not between its decision and its completion.
func (s *session) awaitMarkers() {
	s.await("State=(Empty|Ongoing|Complete)|NOT_FOUND", describeTransaction)
}

func (p protocol) write(s *session) {
	if p.explicit {
		s.must(addPartition("3", ""))
	}
	s.must(writeInTransaction(p.produce, ""))
	s.set("seq", s.expand("$seq+1"))
}

func (p protocol) addGroup(s *session) {
	if p.explicit {
		s.must("AddOffsetsToTxn 3 {" + holder + "Group: @g}")
	}
}

// finish ends the transaction. If the response is lost, the producer keeps its epoch.
func (p protocol) finish(s *session, commit, lost bool) {
	resp := s.must(endTransaction(p.end, commit)).(*kmsg.EndTxnResponse)
	if s.awaitMarkers(); !p.explicit && !lost {
		s.become(resp.ProducerID, resp.ProducerEpoch)
	}
}

// transactionStates bring a new holder into a situation.
var transactionStates = map[string]func(protocol, *session){
	"empty":          func(protocol, *session) {},
	"unknown":        func(_ protocol, s *session) { s.set("x", s.vars["x"]+"-unknown") },
	"ongoing":        protocol.write,
	"committed":      func(p protocol, s *session) { p.write(s); p.finish(s, true, false) },
	"aborted":        func(p protocol, s *session) { p.write(s); p.finish(s, false, false) },
	"commit-unheard": func(p protocol, s *session) { p.write(s); p.finish(s, true, true) },
	"abort-unheard":  func(p protocol, s *session) { p.write(s); p.finish(s, false, true) },
	"replaced":       func(_ protocol, s *session) { s.must(initProducer("4", "")) },
	"fenced":         func(p protocol, s *session) { p.write(s); s.must(initProducer("4", "")) },
	"bump-unheard":   func(_ protocol, s *session) { s.must(initProducer("4", holder)) },
	"future-epoch":   func(p protocol, s *session) { p.write(s); s.set("epoch", 5); s.set("seq", 0) },
	"other-producer": func(p protocol, s *session) { p.write(s); s.set("id", s.expand("$id+1000000")); s.set("seq", 0) },
	"delayed": func(p protocol, s *session) { // a request of the previous transaction
		p.write(s)
		before := maps.Clone(s.vars)
		p.finish(s, true, false)
		p.write(s)
		s.vars = before
	},
	"timed-out": func(_ protocol, s *session) {
		s.initialize("$x", "TransactionTimeoutMillis: 1")
		s.must(addPartition("3", ""))
		s.await("State=CompleteAbort", describeTransaction)
	},
}

// stateCases send every request in one state. A case also has the state that follows.
func (p protocol) stateCases(s *session, reach func(protocol, *session)) {
	s.topic("@a", 1)
	requests := map[string]string{
		"a new producer": initProducer("4", ""), "a new epoch": initProducer("4", holder),
		"a batch": writeInTransaction(p.produce, ""), "offsets": commitInTransaction(p.offsets, ""),
		"commit": endTransaction(p.end, true), "abort": endTransaction(p.end, false),
	}
	if p.explicit {
		maps.Copy(requests, map[string]string{
			"a new epoch, old client": initProducer("3", holder), "a partition": addPartition("3", ""), "a partition, old client": addPartition("1", ""),
			"a group": "AddOffsetsToTxn 4 {" + holder + "Group: @g}", "a group, old client": "AddOffsetsToTxn 1 {" + holder + "Group: @g}",
			"a batch, old client": writeInTransaction("7", ""), "offsets, new client": commitInTransaction("4", ""), "commit, old client": endTransaction("1", true),
		})
	}
	for i, what := range slices.Sorted(maps.Keys(requests)) {
		s.forget()
		s.initialize(fmt.Sprint("@x", i), "")
		reach(p, s)
		req := s.requests(requests[what])[0]
		_, response := s.call(req, "Topic BaseOffset LogStartOffset")
		s.awaitMarkers()
		_, state := s.call(s.requests(describeTransaction)[0], "TransactionalID TimeoutMillis StartTimestamp Topics")
		s.record(req, what, response+", then "+strings.TrimPrefix(state, "TransactionStates="))
	}
}

func (p protocol) readCases(s *session) {
	s.topic("@a", 1)
	look := func(when string) {
		for level, name := range []string{"uncommitted", "committed"} {
			isolation := fmt.Sprintf("IsolationLevel: %d,", level)
			s.ask(when+", read "+name, fetch("12", "@a", "", isolation))
			s.ask(when+", the end, read "+name, listOffsets("7", "@a", "Timestamp: -1", isolation))
		}
		s.ask(when, "DescribeProducers 0 {Topics: {Topic: @a, Partitions: 0}}", "LastTimestamp")
	}
	s.must(produce("9", "@a", "{}"))
	s.initialize("@x", "")
	p.write(s)
	s.must(produce("9", "@a", "{Time: $start+100}"))
	look("open")
	s.ask("after the stable offset", fetch("4,12", "@a", "FetchOffset: 2", "IsolationLevel: 1,"))
	s.ask("a time after the stable offset", listOffsets("7", "@a", "Timestamp: $start+100", "IsolationLevel: 1,"))
	s.ask("the highest time after the stable offset", listOffsets("7", "@a", "Timestamp: -3", "IsolationLevel: 1,"))
	s.ask("a batch again", writeInTransaction(p.produce, "Sequence: 0"))
	s.ask("a gap", writeInTransaction(p.produce, "Sequence: 5"))
	s.ask("a plain batch in a transaction", produce(p.produce, "@a", "{Producer: $id, Epoch: $epoch, Sequence: $seq}"))
	woken := s.begin("woken by the abort", fetch("12", "@a", "FetchOffset: 1", "IsolationLevel: 1, MinBytes: 1, MaxWaitMillis: 50000,"))
	p.finish(s, false, false)
	woken()
	look("aborted")
	p.write(s)
	p.finish(s, true, false)
	look("committed")
	s.ask("after the aborted transaction", fetch("4,18", "@a", "FetchOffset: 4", "IsolationLevel: 1,"))
	s.ask("at the abort marker", fetch("12", "@a", "FetchOffset: 3", "IsolationLevel: 1,"))

	p.write(s)
	first := maps.Clone(s.vars)
	s.initialize("@y", "")
	p.write(s)
	p.finish(s, false, false)
	s.ask("aborted after an open one", fetch("12", "@a", "FetchOffset: 6", "IsolationLevel: 1,"))
	s.ask("into an open transaction", "DeleteRecords 2 {TimeoutMillis: 60000, Topics: {Topic: @a, Partitions: {Offset: 7}}}")
	s.ask("the stable offset of a truncated transaction", listOffsets("7", "@a", "Timestamp: -1", "IsolationLevel: 1,"))
	s.initialize(first["x"], "")
	s.ask("fenced", fetch("12", "@a", "FetchOffset: 7", "IsolationLevel: 1,"))
	if p.explicit {
		s.must(addPartition("3", ""))
	}
	s.ask("a new epoch that does not start at 0", writeInTransaction(p.produce, "Sequence: 3"))
	p.finish(s, false, false)
	s.ask("a transaction without records", fetch("12", "@a", "FetchOffset: 10", "IsolationLevel: 1,"))
}

func (p protocol) offsetCases(s *session) {
	s.topic("@a", 1)
	s.initialize("@x", "")
	look := func(when string) {
		s.ask(when, fetchOffsets("7", "@g", "@a", ""))
		s.ask(when+", stable", fetchOffsets("7,9", "@g", "@a", "RequireStable: true"))
		s.ask(when+", all stable", fetchOffsets("9", "@g", "", "RequireStable: true"))
	}
	offer := func(what, fields string) {
		p.addGroup(s)
		s.ask(what, commitInTransaction(p.offsets, fields))
	}
	offer("a member of an unknown group", "MemberID: x, Generation: 1")
	offer("a new group", "")
	look("pending")
	p.finish(s, true, false)
	look("committed")
	offer("a second offset", "Topics: {Topic: @a, Partitions: {Offset: 9, LeaderEpoch: 2, Metadata: note}}")
	look("pending again")
	p.finish(s, false, false)
	look("aborted")
	offer("before a plain commit", "Topics: {Topic: @a, Partitions: {Offset: 10}}")
	s.must(commit("8", "@g", "", "@a", "Offset: 11"))
	p.finish(s, true, false)
	s.ask("the later commit counts", fetchOffsets("7", "@g", "@a", ""))
	offer("before a deletion", "")
	s.ask("a pending offset", "OffsetDelete 0 {Group: @g, Topics: {Topic: @a, Partitions: {}}}")
	p.finish(s, true, false)
	s.ask("deleted while pending", fetchOffsets("7", "@g", "@a", ""))

	s.must(join("5", "@g", "InstanceID: i"))
	offer("before the assignment", "MemberID: $m1, Generation: 1")
	s.must("SyncGroup 3 {Group: @g, MemberID: $m1, Generation: 1}")
	for _, c := range [][2]string{
		{"a member", "MemberID: $m1, Generation: 1"}, {"an old generation", "MemberID: $m1, Generation: 0"}, {"an unknown member", "MemberID: x, Generation: 1"},
		{"a replaced instance", "MemberID: x, Generation: 1, InstanceID: i"}, {"no member in a group with members", ""}, {"a member without a generation", "MemberID: $m1"},
		{"an unknown topic", "Topics: {Topic: @none, Partitions: {}}"}, {"an unknown partition", "Topics: {Topic: @a, Partitions: [{}, {Partition: 1}]}"},
		{"long metadata", "Topics: {Topic: @a, Partitions: {Metadata: " + strings.Repeat("x", 4097) + "}}"}, {"no topics", "Topics: []"},
	} {
		offer(c[0], c[1])
	}
	s.must("LeaveGroup 3 {Group: @g, Members: {InstanceID: i}}")
	s.ask("with pending offsets", "DeleteGroups 2 {Groups: @g}")
	p.finish(s, true, false)
	s.ask("the group was deleted while they were pending", fetchOffsets("7", "@g", "@a", ""))
}

func initCases(s *session) {
	s.set("x", s.expand("@x"))
	s.ask("a transactional id", initProducer("0-5", ""))
	s.ask("an empty id", initProducer("4", "TransactionalID: ''"))
	for _, timeout := range []string{"0", "-1", "900000", "900001"} {
		s.ask("timeout "+timeout, initProducer("4", "TransactionTimeoutMillis: "+timeout))
	}
	s.ask("an id without an epoch", initProducer("4", "ProducerID: $p1"))
	s.ask("an epoch without an id", initProducer("4", "ProducerEpoch: 6"))
	s.ask("a new epoch", initProducer("4", "ProducerID: $p1, ProducerEpoch: 6"))
	s.ask("the same again", initProducer("4", "ProducerID: $p1, ProducerEpoch: 6"))
	s.ask("two epochs back", initProducer("3-5", "ProducerID: $p1, ProducerEpoch: 5"))
}

func transactionErrorCases(s *session) {
	s.topic("@a", 2)
	s.initialize("@x", "")
	s.ask("a partition", addPartition("0-3", ""))
	s.ask("a group", "AddOffsetsToTxn 0-4 {"+holder+"Group: @g}")
	s.ask("an offset", commitInTransaction("0-6", ""))
	s.ask("an unknown topic", commitInTransaction("6", "Topics: {Topic: @none, Partitions: {}}"))
	s.ask("a member of an unknown group", commitInTransaction("6", "Group: @none, MemberID: x, Generation: 1"))
	for _, c := range [][2]string{
		{"an unknown topic", "Topics: [{Topic: @a, Partitions: 1}, {Topic: @none, Partitions: 0}]"}, {"an unknown partition", "Topics: {Topic: @a, Partitions: [1, 2]}"},
		{"an internal topic", "Topics: {Topic: __transaction_state, Partitions: 0}, ProducerEpoch: 9"}, {"no partitions", "Topics: []"}, {"an empty id", "TransactionalID: ''"},
	} {
		s.ask(c[0], addPartition("3", c[1]))
	}
	s.ask("an empty id", "AddOffsetsToTxn 3 {"+holder+"Group: @g, TransactionalID: ''}")
	s.ask("an empty id", "EndTxn 3,5 {"+holder+"TransactionalID: ''}")
	s.ask("a partition that was not added", strings.Replace(writeInTransaction("3,10,11", ""), "{Records", "{Partition: 1, Records", 1))
	s.ask("a plain batch with a transactional id", writeInTransaction("11", "Flags: 0, Producer: -1, Epoch: -1, Sequence: -1"))
	s.ask("acks=1", strings.Replace(writeInTransaction("11", ""), "Acks: -1", "Acks: 1", 1))
	s.ask("commit", endTransaction("0-4", true))

	s.initialize("@y", "")
	s.ask("a first batch that does not start at 0", writeInTransaction("13", "Sequence: 3"))
	s.topic("@gone", 1)
	s.initialize("@z", "")
	s.must(addPartition("3", "Topics: {Topic: @gone, Partitions: 0}"))
	s.must("DeleteTopics 5 {TimeoutMillis: 60000, TopicNames: @gone}")
	s.ask("a deleted topic", endTransaction("3", true))
	s.await("CompleteCommit", describeTransaction)
}

func transactionAdminCases(s *session) {
	s.topic("@a", 2)
	for _, id := range []string{"empty", "committed", "aborted", "ongoing"} {
		s.initialize("@"+id, "")
		transactionStates[id](protocols[0], s)
		s.ask(id, describeTransaction)
	}
	s.ask("unknown and empty ids", "DescribeTransactions 0 {TransactionalIDs: [@none, '']}")
	s.ask("all", "ListTransactions 0-2 {}")
	for _, c := range [][2]string{
		{"two states", "StateFilters: [Ongoing, Empty]"}, {"an unknown state", "StateFilters: [what, ongoing]"}, {"states that are not listed", "StateFilters: [Dead, PrepareEpochFence]"},
		{"a producer", "ProducerIDFilters: $p2"}, {"an unknown producer", "ProducerIDFilters: 99999999"}, {"older than a day", "DurationFilterMillis: 86400000"},
		{"a pattern", "TransactionalIDPattern: '@.*ted'"}, {"a part of an id", "TransactionalIDPattern: ongoing"}, {"an empty pattern", "TransactionalIDPattern: ''"},
		{"an invalid pattern", "TransactionalIDPattern: '('"},
	} {
		s.ask(c[0], "ListTransactions 2 {"+c[1]+"}")
	}
}

// markerCases are an operator's aborts.
func markerCases(s *session) {
	s.topic("@a", 1)
	mark := func(what, versions, fields string) {
		s.ask(what, fmt.Sprintf("WriteTxnMarkers %s {Markers: {ProducerID: $id, ProducerEpoch: $epoch, CoordinatorEpoch: 1000, Topics: {Topic: @a, Partitions: 0}, %s}}", versions, fields))
	}
	s.initialize("@x", "")
	s.initialize("@x", "")
	protocols[0].write(s)
	mark("an unknown partition", "0-2", "Topics: [{Topic: @a, Partitions: 1}, {Topic: @none, Partitions: 0}]")
	mark("an old epoch", "1", "ProducerEpoch: 0")
	mark("an abort", "1", "")
	s.ask("aborted by an operator", fetch("12", "@a", "", "IsolationLevel: 1,"))
	mark("the same again", "1", "")
	mark("an unknown producer", "1", "ProducerID: 99999999")
	s.initialize("@y", "")
	protocols[0].write(s)
	mark("a commit", "1", "Committed: true")
}

// transactionListCases add partitions with the versions that have a list of transactions.
func transactionListCases(s *session) {
	s.topic("@a", 1)
	s.must("InitProducerID 4 {TransactionalID: @x, TransactionTimeoutMillis: 60000, ProducerID: -1, ProducerEpoch: -1}")
	listed := func(fields string) string {
		return "{TransactionalID: @x, ProducerID: $p1, Topics: {Topic: @a, Partitions: 0}, " + fields + "}"
	}
	for _, c := range [][2]string{
		{"a partition", listed("")},
		{"an unknown partition", listed("Topics: {Topic: @a, Partitions: [0, 1]}")},
		{"another epoch", listed("ProducerEpoch: 5")},
		{"an unknown id", listed("TransactionalID: @none")},
		{"a verification", listed("VerifyOnly: true")},
		{"two transactions", "[" + listed("") + ", " + listed("TransactionalID: @none") + "]"},
	} {
		s.ask(c[0], "AddPartitionsToTxn 4,5 {Transactions: "+c[1]+"}")
	}
	s.ask("the added partition", "DescribeTransactions 0 {TransactionalIDs: @x}")
	s.must("EndTxn 3 {TransactionalID: @x, ProducerID: $p1}")
}
