package fault

// Points of the Kafka transport. An "asked" point precedes a request. The others follow the
// broker's response, so a failure there simulates a lost reply.
const (
	KafkaProduceAsked Point = "kafka.produce.asked"
	KafkaProduced     Point = "kafka.produce.done"
	KafkaCommitAsked  Point = "kafka.commit.asked"
	KafkaCommitted    Point = "kafka.commit.done"
	KafkaTakeAsked    Point = "kafka.take.asked" // replayed or purged dead letters are marked, the transaction is open
	KafkaTaken        Point = "kafka.take.done"  // it is committed
)

func kafkaPoints() []Point {
	return []Point{KafkaProduceAsked, KafkaProduced, KafkaCommitAsked, KafkaCommitted, KafkaTakeAsked, KafkaTaken}
}
