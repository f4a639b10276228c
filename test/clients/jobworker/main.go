// Jobworker BROKERS [OUTAGE] reads the topic "jobs" in the share group "workers" with default settings,
// and prints "done VALUE" for each job. It exits with code 9 and no clean-up at a value that begins with "poison".
//
// With OUTAGE it releases all jobs while that file exists, and "retry" in its first delivery. It then prints "released VALUE".
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	if err != nil {
		log.Fatal(err)
	}
	for {
		fetches := client.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			log.Print(err)
		}
		for job := range fetches.RecordsAll() {
			switch value := string(job.Value); {
			case strings.HasPrefix(value, "poison"):
				os.Exit(9)
			case len(os.Args) > 2 && (exists(os.Args[2]) || value == "retry" && job.DeliveryCount() == 1):
				fmt.Println("released", value)
				job.Ack(kgo.AckRelease)
			default:
				fmt.Println("done", value)
			}
		}
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
