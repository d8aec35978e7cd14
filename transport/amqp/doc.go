// Package amqp, for applications, is the RabbitMQ transport. It speaks AMQP 0-9-1 to RabbitMQ 3.10 and later
// and supports quorum and classic queues.
//
//	driver, err := amqp.Open("amqp://guest:guest@localhost:5672/", amqp.Options{})
//
// Delivery is at least once: a message is acknowledged only after its handler has succeeded
// or the broker has confirmed its retry or dead letter. [Transport] makes the driver
// available in a config file.
//
// See docs/reference/rabbitmq.md for usage and docs/internals/rabbitmq.md for the design.
package amqp
