package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

const manualProgram = `package main

import (
	"context"
	"errors"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	go func() { log.Fatal(invoice(context.Background(), os.Args[1:])) }()
	log.Fatal(consume(context.Background(), os.Args[1:], func(*kgo.Record) { log.Print("handled") }))
}
`

// TestManualConsumers runs the functions in docs/operations/groups.md and docs/transactions.md.
func TestManualConsumers(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	source := c.writeFile("main.go", manualProgram+readPage(t, "operations/groups.md").block("go")+readPage(t, "transactions.md").block("go"))
	c.newTopic("orders", 1)
	c.newTopic("invoices", 1)
	program := c.Spawn("consumers", append([]string{buildGo(t, source)}, c.Kafka...)...)
	for _, orders := range []int{150, 300} {
		if orders > 150 {
			c.killLeader("orders")
		}
		c.produce("orders", 0, 150)
		for _, group := range []string{"billing", "invoicing"} {
			eventually(t, "the commit of "+group, func() error {
				offsets, err := c.adm.FetchOffsets(t.Context(), group)
				if err != nil { // for this request, franz-go never forgets a dead coordinator
					c.cl.Close()
					c.openClients()
				}
				if at := offsets["orders"][0].At; at != int64(orders) {
					return fmt.Errorf("offset %d (%v), output: %.500s", at, err, program.Output())
				}
				return nil
			})
		}
		check(t, equal("the invoices", len(c.contents("invoices", kgo.ReadCommitted())), orders),
			equal("the handled orders", strings.Count(program.Output(), "handled"), orders))
	}
}
