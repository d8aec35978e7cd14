package broker

import (
	"cmp"
	"errors"
	"strings"

	amqp091 "github.com/rabbitmq/amqp091-go"
)

// The broker checks permissions before arguments. A call with an invalid argument therefore
// shows whether it is permitted, and never takes effect.

// CanConfigure reports whether the user may declare a queue or exchange of this name.
func CanConfigure(c *Conn, name string) (bool, error) {
	return permitted(OnChannel(c, DeclareQueue(name, amqp091.Table{"x-message-ttl": "permission check"})))
}

// CanRead reports whether the user may consume from a queue.
func CanRead(c *Conn, queue string) (bool, error) {
	return permitted(OnChannel(c, func(ch *amqp091.Channel) error {
		_, err := ch.Consume(queue, "", false, false, false, false, amqp091.Table{"x-priority": "permission check"})
		return err
	}))
}

// CanWrite reports whether the user may write to an exchange or queue of this name. It
// publishes in a transaction that is rolled back. During a resource alarm it times out,
// and c.BlockedBy names the alarm.
func CanWrite(c *Conn, name, key string) (bool, error) {
	return permitted(OnChannel(c, func(ch *amqp091.Channel) error {
		closes := ch.NotifyClose(make(chan *amqp091.Error, 1))
		if err := ch.Tx(); err != nil {
			return err
		}
		err := cmp.Or(ch.Publish(name, key, false, false, amqp091.Publishing{Body: []byte("permission check")}), ch.TxRollback())
		if errors.Is(err, amqp091.ErrClosed) {
			if cause := <-closes; cause != nil {
				return cause
			}
		}
		return err
	}))
}

// CanReadTopic reports false if a topic permission forbids bindings with this key. It binds a queue that does
// not exist, and is named after the given one so that the user's write pattern is likely to cover it.
func CanReadTopic(c *Conn, exchange, key, queue string) (bool, error) {
	err := OnChannel(c, func(ch *amqp091.Channel) error {
		return ch.QueueBind(queue+".permission check", key, exchange, false, nil)
	})
	if Code(err) == amqp091.AccessRefused {
		return !strings.Contains(err.Error(), "access to topic"), nil
	}
	return permitted(err)
}

func permitted(err error) (bool, error) {
	switch Code(err) {
	case amqp091.AccessRefused:
		return false, nil
	case amqp091.PreconditionFailed, amqp091.NotFound:
		return true, nil
	}
	return err == nil, Cause(err)
}
