// Package consumer, for applications, publishes and runs background jobs on PostgreSQL, Redis, RabbitMQ, Kafka
// or a broker of your own. Jobs are delivered at least once, so handlers should be idempotent.
//
// # Write a job
//
// [Define] ties a queue, a job type and a payload type together, so that the compiler checks both sides.
// [Definition.Handle] registers its handler, and [Definition.Publish] publishes a job:
//
//	var CloseOrder = consumer.Define[Order]("orders", "order.close")
//
//	func handlers(w *consumer.Worker) { CloseOrder.Handle(w, closeOrder) }
//
//	id, err := CloseOrder.Publish(ctx, client, Order{ID: 7}, consumer.Delay(30*time.Minute))
//
// Package consumertest runs such handlers in unit tests.
//
// # Two ways to run it
//
// Inside your service, use [NewWorker]. Each package under transport has a function Open, which takes a URL and
// returns a driver. Publish through [Worker.Client], or in another service through [NewClient]:
//
//	driver, err := redis.Open("redis://localhost:6379", redis.Options{})
//	worker := consumer.NewWorker(driver, "orders")
//	handlers(worker)
//	err = worker.Run(ctx)
//
// From consumer.yaml, use Main of package cmd/consumer/cli, which gives the binary every command. The first
// argument of Define then names a process of that file, so publish through [LoadClient]:
//
//	cli.Main(cli.Options{Handlers: handlers})
//
// # In a handler
//
// A handler returns nil for success, and any error for a retry. To choose otherwise, it returns:
//
//   - [RetryAfter], to set the time of the retry
//   - [DeferAfter], to run again later without using an attempt
//   - [Hold], to do the same and have a [CircuitBreaker] pause the other jobs for that service
//   - [Fail], to become a dead letter now
//   - [Discard], to be dropped
//
// Its context leads to the rest:
//
//   - [JobFrom] has the job's id, attempt and meta.
//   - [LoggerFrom] logs with the job's id, type and attempt.
//   - [ClientFrom] publishes further jobs.
//   - [SetResult] stores a result, and package tracking has Progress and Log.
//   - [Stopping] tells a long handler that the worker is shutting down.
//   - [FinishInTx] ends the job in the handler's own PostgreSQL transaction.
//
// # Keys
//
// Jobs with the same [Key] run one at a time, in the order in which they were published. Jobs of different
// keys run side by side. Give the client and the worker a queue with an ordering:
//
//	ordered := consumer.WithQueue("orders", consumer.QueueConfig{Ordering: consumer.OrderingKey})
//	client := consumer.NewClient(driver, ordered)
//	id, err := CloseOrder.Publish(ctx, client, Order{ID: 7}, consumer.Key("customer-42"))
//
// Later jobs wait for one that is retried, unless RetryOrder is [RetryRelaxed].
// [QueueConfig] also has OrderBy, which takes the key from the payload, and FairBy, which lets tenants take turns.
//
// # Checkpoints
//
// A long job calls [LoadCheckpoint] when it starts, and [SaveCheckpoint] after each part of its work. It then
// continues from there after a retry or a deploy, and with a state store after a crash. Return the error of
// a save: [ErrYield] requeues the job without using an attempt, for example when the worker stops.
//
// # Workflows and signals
//
// [Client.SubmitWorkflow] runs jobs that depend on each other. Build its steps with [Definition.Step], [Chain]
// and [Batch]. A [SignalStep] runs no job, and waits for an approval or another outside event.
// [Client.SignalWorkflow] ends that wait, and later steps read the signal's result with [StepResult]:
//
//	err := client.SignalWorkflow(ctx, id, "approval", consumer.Signal{Result: "approved"})
//
// # Other tasks
//
//   - Publish in a transaction: [Client.WithTx].
//   - Publish many jobs at once: [Client.PublishBatch].
//   - Avoid duplicates: [Unique], [UniqueUntilFinished] and [Debounce].
//   - Set concurrency, retries and limits: [WithQueue].
//   - Wait for a job, or cancel it: [Client.Wait] and [Client.Cancel].
//   - Publish periodically: [Definition.Schedule] and [WithSchedule].
//   - Change or refuse every new job: [Client.Use].
//   - Report jobs that fail for good: [Worker.OnFinalFailure].
//   - Take many jobs in one call: [Definition.HandleBulk].
//   - Find and replay failed jobs: [Client.Failures] and [Client.ReplayDeadLetters].
//   - Count the jobs of a queue: [Client.Overview].
//   - Ask what needs attention: [Client.Status].
//
// Package core is for authors of transports and formats. An application does not need to import it.
package consumer
