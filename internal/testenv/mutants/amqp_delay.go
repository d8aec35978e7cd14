package main

// amqpDelayMutants are bugs of how the RabbitMQ transport keeps delayed jobs.
func amqpDelayMutants() []mutant {
	const pkg = "./transport/amqp"
	return []mutant{
		{
			bug: "RabbitMQ: a delay channel is closed with jobs that are not settled", file: "transport/amqp/internal/consume/subscription.go", pkg: pkg + "/internal/consume", test: "TestDrainedRequiresStopAndNoUnackedDeliveries",
			old: "return s.last == nil || s.last.Stale() || s.last.Unsettled() == 0", new: "return true",
		},
		{
			bug: "RabbitMQ: a delayed job is acked before its move is confirmed", file: "transport/amqp/internal/delay/mover.go", pkg: pkg, test: "TestUnroutableDueJobStaysInTheDelayQueue",
			old: "	m.config.Publisher.Send(requests...)\n",
			new: "	m.config.Publisher.Send(requests...)\n	for _, h := range batch {\n		h.Ack(func(error) {})\n	}\n",
		},
		{
			bug: "RabbitMQ: jobs are moved when they come from a tier", file: "transport/amqp/internal/delay/mover.go", pkg: pkg, test: "TestDelayedJobPassesItsTiersWithoutBrokerHeaders/amqp4-classic",
			old: "	m.postpone(h, due, left)\n}\n\n// postpone sends",
			new: "	p := m.request(h, func() {})\n	p.Key = m.config.Store.topology.Jobs()\n	m.config.Publisher.Send(p)\n}\n\n// postpone sends",
		},
		{
			bug: "RabbitMQ: a tier that is longer than the delay", file: "transport/amqp/internal/delay/store.go", pkg: pkg, test: "TestMixedDelaysHaveNoHeadOfLineBlocking/amqp4-classic",
			old: "tierSlack = 20 * time.Millisecond", new: "tierSlack = 2 * time.Second",
		},
		{
			bug: "RabbitMQ: a due time that is millions of years away counts as due soon", file: "transport/amqp/internal/delay/store.go", pkg: pkg, test: "TestAbsurdDueTimeBlocksNoOtherJob/amqp4-classic",
			old: "min(left, math.MaxInt64-tierSlack) + tierSlack", new: "min(left, math.MaxInt64) + tierSlack",
		},
		{
			bug: "RabbitMQ: held jobs have no memory limit", file: "transport/amqp/internal/delay/promoter.go", pkg: pkg, test: "TestHeldJobsRespectTheMemoryLimit/amqp4-classic",
			old: "window: InitialPrefetch,", new: "window: MaxChannelPrefetch,",
		},
		{
			bug: "RabbitMQ: windows never shrink", file: "transport/amqp/internal/delay/promoter.go", pkg: pkg, test: "TestDelayPrefetchAdaptsToJobSize/amqp-classic",
			old: "	case bytes > p.maxBytes+p.maxBytes/2:\n		p.resizeLocked(p.minWindowLocked())\n", new: "",
		},
		{
			bug: "RabbitMQ: x-death headers copied", file: "transport/amqp/internal/message/headers.go", pkg: pkg, test: "TestDelayedJobPassesItsTiersWithoutBrokerHeaders/amqp-classic",
			old: `name == "x-death" || `, new: ``,
		},
		{
			bug: "RabbitMQ: tiers dead-letter at most once", file: "transport/amqp/internal/topology/topology.go", pkg: pkg, test: "TestTiersOfQuorumQueuesDeadLetterAtLeastOnce",
			old: `		args["x-dead-letter-strategy"] = "at-least-once"` + "\n", new: "",
		},
		{
			bug: "RabbitMQ: a return from the delayed exchange counts as unroutable", file: "transport/amqp/internal/confirm/channel.go", pkg: pkg, test: "TestReturnFromTheDelayedExchangeIsIgnored/amqp4-classic",
			old: "		if !p.NotMandatory && ", new: "		if ",
		},
		{
			bug: "RabbitMQ: a job that comes out of a TTL queue early runs early", file: "transport/amqp/receive.go", pkg: pkg, test: "TestDelaysInAnExistingTTLQueueAreNeverEarly/amqp4-classic",
			old: "	if s.delays.TakeEarly(h, s.prefetch()/2) {\n		return\n	}\n", new: "",
		},
	}
}
