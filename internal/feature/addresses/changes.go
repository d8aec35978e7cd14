package addresses

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("it remembers queues, and no job")
