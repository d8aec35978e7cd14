package snapshot

import (
	"encoding/json/v2"
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// rabbitServer has these lines, for durable objects only:
//
//	exchange NAME TYPE ARGUMENTS
//	queue NAME ARGUMENTS
//	binding EXCHANGE QUEUE KEY ARGUMENTS
//	message QUEUE EARLIER_DELIVERIES PROPERTIES HEADERS BODY
type rabbitServer struct{ *e2e.RabbitMQ }

// deliveryCount is the header in which a quorum queue reports the earlier deliveries. A publisher cannot set it.
const deliveryCount = "x-delivery-count"

// rabbitObject is an exchange, a queue or a binding in the management API.
type rabbitObject struct {
	Name        string         `json:"name"`
	Type        string         `json:"type"`
	Durable     bool           `json:"durable"`
	Source      string         `json:"source"`
	Destination string         `json:"destination"`
	RoutingKey  string         `json:"routing_key"`
	Arguments   map[string]any `json:"arguments"`
}

func (s rabbitServer) vhost() string { return path.Base(s.URL()) }

func (s rabbitServer) address() string { return s.Addr() + "/" + s.vhost() }

func (s rabbitServer) list(t *testing.T, kind string) []rabbitObject {
	response, err := http.Get(s.Server.Management() + "/api/" + kind + "/" + s.vhost())
	testenv.Must(t, err)
	defer response.Body.Close()
	var objects []rabbitObject
	testenv.Must(t, json.UnmarshalRead(response.Body, &objects))
	return objects
}

func (s rabbitServer) dump(t *testing.T) []Line {
	var objects, messages []Line
	for _, exchange := range s.list(t, "exchanges") {
		isBuiltIn := exchange.Name == "" || strings.HasPrefix(exchange.Name, "amq.")
		if !isBuiltIn {
			objects = append(objects, Line{"exchange", exchange.Name, exchange.Type, formatTable(t, exchange.Arguments)})
		}
	}
	// The messages stay unacknowledged until the end, so none expires into another queue after it was read.
	conn, channel := s.Dial(t)
	defer conn.Close()
	for _, queue := range s.list(t, "queues") {
		if queue.Durable {
			objects = append(objects, Line{"queue", queue.Name, formatTable(t, queue.Arguments)})
			messages = append(messages, dumpMessages(t, channel, queue.Name)...)
		}
	}
	for _, binding := range s.list(t, "bindings") {
		if binding.Source != "" {
			objects = append(objects, Line{"binding", binding.Source, binding.Destination, binding.RoutingKey, formatTable(t, binding.Arguments)})
		}
	}
	return append(objects, messages...)
}

func dumpMessages(t *testing.T, channel *amqp.Channel, queue string) []Line {
	var lines []Line
	for {
		message, isFound, err := channel.Get(queue, false)
		testenv.Must(t, err)
		if !isFound {
			return lines
		}
		deliveries, _ := message.Headers[deliveryCount].(int64)
		delete(message.Headers, deliveryCount)
		properties, err := json.Marshal(propertiesOf(message), json.OmitZeroStructFields(true))
		testenv.Must(t, err)
		lines = append(lines, Line{"message", queue, fmt.Sprint(deliveries), string(properties), formatTable(t, message.Headers), string(message.Body)})
	}
}

func propertiesOf(message amqp.Delivery) amqp.Publishing {
	return amqp.Publishing{
		ContentType:     message.ContentType,
		ContentEncoding: message.ContentEncoding,
		DeliveryMode:    message.DeliveryMode,
		Priority:        message.Priority,
		CorrelationId:   message.CorrelationId,
		ReplyTo:         message.ReplyTo,
		Expiration:      message.Expiration,
		MessageId:       message.MessageId,
		Timestamp:       message.Timestamp,
		Type:            message.Type,
		UserId:          message.UserId,
		AppId:           message.AppId,
	}
}

func (s rabbitServer) load(t *testing.T, lines []Line) {
	conn, channel := s.Dial(t)
	defer conn.Close()
	testenv.Must(t, channel.Confirm(false))
	// redelivered has the queue of each message that a killed worker has left. Such messages are at the head.
	var redelivered []string
	for _, line := range lines {
		var err error
		switch line[0] {
		case "exchange":
			err = channel.ExchangeDeclare(line[1], line[2], true, false, false, false, parseTable(t, line[3]))
		case "queue":
			_, err = channel.QueueDeclare(line[1], true, false, false, false, parseTable(t, line[2]))
		case "binding":
			err = channel.QueueBind(line[2], line[3], line[1], false, parseTable(t, line[4]))
		case "message":
			loadMessage(t, channel, line)
			if line[2] != "0" {
				redelivered = append(redelivered, line[1])
			}
		}
		testenv.Must(t, err)
	}
	// Closing the connection returns these messages with one delivery counted, as the kill has done.
	for _, queue := range redelivered {
		_, _, err := channel.Get(queue, false)
		testenv.Must(t, err)
	}
}

func loadMessage(t *testing.T, channel *amqp.Channel, line Line) {
	if parseNumber(t, line[2]) > 1 {
		t.Fatalf("a message with %s earlier deliveries cannot be loaded", line[2])
	}
	var message amqp.Publishing
	testenv.Must(t, json.Unmarshal([]byte(line[3]), &message))
	message.Headers = parseTable(t, line[4])
	message.Body = []byte(line[5])
	confirmation, err := channel.PublishWithDeferredConfirm("", line[1], true, false, message)
	testenv.Must(t, err)
	if !confirmation.Wait() {
		t.Fatalf("queue %s has refused a message", line[1])
	}
}
