package concurrency

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("only a running job has a permit")
