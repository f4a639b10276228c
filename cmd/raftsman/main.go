// Like Java and OpenSSL, accept the negative serial numbers that some old CAs have issued.
//go:debug x509negativeserial=1

// Command raftsman is a partitioned, replicated log that speaks the Kafka
// protocol and keeps its cluster's metadata in etcd. The commands are in internal/cli.
package main

import (
	"os"

	"github.com/raftsman/raftsman/internal/cli"
)

// buildVersion is set by the linker: -ldflags "-X main.buildVersion=v1.2.3".
var buildVersion string

func main() { os.Exit(cli.Main(buildVersion)) }
