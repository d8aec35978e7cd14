package integration

import (
	"context"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

var rabbitmqSpec = spec{
	name: "RabbitMQ", word: "amqp", image: "rabbitmq:4.0", port: "5672/tcp", program: "rabbitmq-server",
	settings: func(string) map[string]string { return nil },
	url:      func(address string) string { return "amqp://guest:guest@" + address + "/" },
	version:  rabbitmqVersion,
	run: func(dir string) (string, func(), error) {
		server, stop, err := testrabbit.Run(testrabbit.V3, dir)
		if err != nil {
			return "", nil, err
		}
		return server.URL(), stop, nil
	},
}

func rabbitmqVersion(_ context.Context, url string) (string, error) {
	conn, err := amqp.DialConfig(url, amqp.Config{Dial: amqp.DefaultDial(askLimit)})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return fmt.Sprint(conn.Properties["product"], " ", conn.Properties["version"]), nil
}
