// Package consumer publishes and runs background jobs on PostgreSQL, Redis, RabbitMQ, Kafka or a broker
// of your own. Import it together with one transport package.
//
// A [Client] publishes jobs:
//
//	driver, err := redis.Open("redis://localhost:6379", redis.Options{})
//	client := consumer.NewClient(driver, consumer.Recommended())
//	id, err := client.Publish(ctx, "orders", "order.close", OrderClose{ID: 7}, consumer.Delay(30*time.Minute))
//
// A [Worker] runs them inside your service:
//
//	worker := consumer.NewWorker(driver, "orders", consumer.Recommended())
//	consumer.Handle(worker, "order.close", func(ctx context.Context, order OrderClose) error { … })
//	err := worker.Run(ctx)
//
// [Define] ties a queue, a job type and a payload type together, so that the compiler checks
// both sides. [LoadClient] and [LoadWorker] read consumer.yaml instead of taking a driver.
// Package cmd/consumer/cli runs the same handlers in a binary with every command, and package
// consumertest runs them in unit tests.
//
// Jobs are delivered at least once, so handlers should be idempotent.
package consumer
