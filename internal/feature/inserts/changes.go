package inserts

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("a job that awaits its review is an ordinary row of its queue")
