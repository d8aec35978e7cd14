// Command consumer-nats is the consumer command line with the NATS transport added.
package main

import (
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/examples/nats"
	"github.com/goconsumer/consumer/transport"
)

func main() {
	cli.Main(cli.Options{Name: "consumer-nats", Transports: []transport.Transport{nats.Transport()}})
}
