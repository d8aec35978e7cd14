package main

// deadLetterMutants break replay and the dead-letter stores of RabbitMQ and Kafka.
func deadLetterMutants() []mutant {
	const (
		pkg    = "./transport/amqp"
		kafka  = "./transport/kafka"
		remove = "TestRemoveKeepsTheOrderOfOtherDeadLetters"
		looks  = "TestVisitRefusesALossyDeadQueue"
	)
	return []mutant{
		{
			bug: "dead letters: removed although the publish was refused", file: "internal/deadops/replay.go", pkg: pkg, test: "TestRejectedReplayKeepsTheEntryInPlace",
			old: "		if errs == nil || errs[i] == nil {\n			stored", new: "		if stored = append(stored, e); true {\n		} else if errs == nil {\n			stored",
		},
		{
			bug: "RabbitMQ dead letters: nacked in place of acked", file: "transport/amqp/internal/consume/settle.go", pkg: pkg, test: remove,
			old: "s.ch.Ack(a.tag, a.multiple)", new: "s.ch.Nack(a.tag, a.multiple, true)",
		},
		{
			bug: "RabbitMQ dead letters: acked together with kept ones", file: "transport/amqp/internal/consume/settle.go", pkg: pkg, test: remove,
			old: "s.ch.Ack(a.tag, a.multiple)", new: "s.ch.Ack(a.tag, true)",
		},
		{
			bug: "RabbitMQ dead letters: acks are not committed", file: "transport/amqp/internal/consume/settle.go", pkg: pkg, test: remove,
			old: "		return s.ch.TxCommit()\n", new: "		return nil\n",
		},
		{
			bug: "RabbitMQ dead letters: the newest channel is closed first", file: "transport/amqp/internal/browse/close.go", pkg: pkg, test: "TestVisitKeepsTheOrderAcrossChannels",
			old: "	for i, s := range r.sessions {\n", new: "	for i, j := 0, len(r.sessions)-1; i < j; i, j = i+1, j-1 {\n		r.sessions[i], r.sessions[j] = r.sessions[j], r.sessions[i]\n	}\n	for i, s := range r.sessions {\n",
		},
		{
			bug: "RabbitMQ dead letters: consumers without an order", file: "transport/amqp/internal/browse/reader.go", pkg: pkg, test: remove,
			old: `fmt.Sprintf("%02d %s", r.consumers, r.Name)`, new: `fmt.Sprintf("%02d %s", maxConsumers-r.consumers, r.Name)`,
		},
		{
			bug: "RabbitMQ dead letters: a small delivery limit is used up", file: "transport/amqp/deadletters_limit.go", pkg: pkg, test: looks,
			old: "	case n >= retention.MinDeliveryLimit:\n", new: "	case n >= 0:\n",
		},
		{
			bug: "RabbitMQ dead letters: the default limit of 4.0 is ignored", file: "transport/amqp/internal/retention/settings.go", pkg: pkg, test: looks,
			old: "return DefaultDeliveryLimit, s.major >= 4", new: "return DefaultDeliveryLimit, s.major >= 40",
		},
		{
			bug: "RabbitMQ dead letters: a producer's header overrides x-death", file: "transport/amqp/deadletters_entry.go", pkg: pkg, test: "TestBrokerDeadLettersShowTheirXDeathReason",
			old: "hasRecord && !slices.Contains(l.topology.ReadyQueues(), r.Queue)", new: "hasRecord && !slices.Contains(l.topology.ReadyQueues(), \"\")",
		},
		{
			bug: "RabbitMQ dead letters: a lossy dead queue is accepted", file: "transport/amqp/retention.go", pkg: pkg, test: "TestLossyDeadQueueIsRefusedAtStart",
			old: "	case loss.Retention:\n", new: "	case !loss.Retention:\n",
		},
		{
			bug: "Kafka dead letters: marked although a job was refused", file: "transport/kafka/internal/dlq/writer.go", pkg: kafka, test: "TestOversizedReplayFailsAndMarksNothing",
			old: "	if err == nil {\n		err = failed\n	}\n", new: "	_ = failed\n",
		},
		{
			bug: "Kafka dead letters: marked before the jobs are produced", file: "transport/kafka/internal/dlq/writer.go", pkg: kafka, test: "TestOversizedReplayFailsAndMarksNothing",
			old: "	w.err = w.commit(ctx, records)\n	if w.err != nil {\n", new: "	if w.err = w.commit(ctx, records[len(jobs):]); w.err == nil {\n		w.err = w.commit(ctx, records[:len(jobs)])\n	}\n	if w.err != nil {\n",
		},
		{
			bug: "Kafka dead letters: aborted records are read", file: "transport/kafka/internal/cluster/fetch.go", pkg: kafka, test: "TestAbortedMarksAndDeadLettersAreIgnored",
			old: "kgo.ReadCommitted()", new: "kgo.ReadUncommitted()",
		},
		{
			bug: "Kafka dead letters: readers do not wait for an open transaction", file: "transport/kafka/internal/cluster/bounds.go", pkg: kafka, test: "TestBoundsWaitForAnOpenTransaction",
			old: "		if !open || ", new: "		if true || ",
		},
		{
			bug: "Kafka dead letters: marks of another command are ignored", file: "transport/kafka/internal/dlq/writer.go", pkg: kafka, test: "TestNewWriterFencesEarlierOnesAndSeesTheirMarks",
			old: "m == nil || m.has(letter.Record.Offset)", new: "m == nil",
		},
		{
			bug: "Kafka dead letters: commands do not fence each other", file: "transport/kafka/internal/dlq/writer.go", pkg: kafka, test: "TestNewWriterFencesEarlierOnesAndSeesTheirMarks",
			old: "kgo.TransactionalID(l.Dead())", new: "kgo.TransactionalID(fmt.Sprintf(\"%s-%p\", l.Dead(), w))",
		},
		{
			bug: "Kafka dead letters: marks of a deleted topic hide new ones", file: "transport/kafka/internal/dlq/state.go", pkg: kafka, test: "TestOldMarksDoNotApplyToARecreatedTopic",
			old: "[16]byte(r.Value[1:]) != s.bounds.TopicID", new: "false",
		},
		{
			bug: "Kafka dead letters: replayed to the main topic, for every group", file: "transport/kafka/internal/dlq/page.go", pkg: kafka, test: "TestReplayGoesOnlyToItsOwnGroup",
			old: "		target.RouteDue(jobs[i], now)\n", new: "		jobs[i].Topic, _ = target.Topic, now\n",
		},
		{
			bug: "Kafka dead letters: a replay from another transport goes to the job topic", file: "internal/deadops/replay.go", pkg: kafka, test: "TestReplayFromAnotherTransportGoesOnlyToItsGroup",
			old: "		publish = to.PublishRevived\n", new: "		_ = to\n",
		},
		{
			bug: "Kafka dead letters: two external replays run at once", file: "transport/kafka/internal/dlq/writer.go", pkg: kafka, test: "TestExternalReplayIsExclusive",
			old: "	if err := l.awaitUnlocked(ctx, adm); err != nil {\n		return err\n	}\n	if exclusive {\n", new: "	if exclusive && false {\n",
		},
	}
}
