package fault

// Points of the RabbitMQ transport. An "asked" point precedes a write. The others follow the
// broker's confirmation, so a failure there simulates a lost reply.
const (
	AMQPPublishAsked Point = "amqp.publish.asked" // one message is about to be published
	AMQPPublished    Point = "amqp.publish.done"  // one message is confirmed, nothing is acked
	AMQPAckAsked     Point = "amqp.ack.asked"     // a batch of settlements is about to be written
	AMQPAcked        Point = "amqp.ack.done"      // the broker has read the batch
	AMQPDelayHeld    Point = "amqp.delay.held"    // a job was received from the delay queue
	AMQPDelayMoved   Point = "amqp.delay.moved"   // a delayed job's copy is confirmed at its next queue, the original is not acked
	AMQPTakeAsked    Point = "amqp.take.asked"    // dead letters are about to be removed
	AMQPTaken        Point = "amqp.take.done"     // they are removed
)

func amqpPoints() []Point {
	return []Point{AMQPPublishAsked, AMQPPublished, AMQPAckAsked, AMQPAcked, AMQPDelayHeld, AMQPDelayMoved, AMQPTakeAsked, AMQPTaken}
}
