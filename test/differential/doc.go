// Package differential sends the same requests, right and wrong, to Apache Kafka and to raftsman,
// and compares what a client acts on: error codes, offsets, states and values, but no messages,
// ids, addresses or times. Each is a single broker.
//
// testdata/kafka.txt has Kafka's responses, so TestRaftsman needs no Java and is part of
// `make test`. testdata/differences.txt has the responses of raftsman that differ on purpose, under
// the words with which docs/reference/kafka.md or internal/kafka/differences.go explains them.
//
// `make test-differential` also checks the recording against Kafka. After adding a case to a
// cases_*_test.go file, record it with `make test-differential UPDATE=1`.
package differential
