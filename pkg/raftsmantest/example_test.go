package raftsmantest_test

import (
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/pkg/raftsmantest"
)

func TestOrders(t *testing.T) {
	cluster := raftsmantest.Start(t, raftsmantest.WithTopic("orders", 1))
	client := cluster.Client(t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(t.Name())}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if got := client.PollFetches(t.Context()); got.NumRecords() != 1 || string(got.Records()[0].Value) != t.Name() {
		t.Fatal(got.Records(), got.Err())
	}
}

func TestTwentyInParallel(t *testing.T) {
	var tests sync.WaitGroup // t.Parallel would run only as many at once as there are cores
	for i := range 20 {
		tests.Go(func() { t.Run(strconv.Itoa(i), TestOrders) })
	}
	tests.Wait()
}
