package ratelimit

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("a job takes its token when it starts")
