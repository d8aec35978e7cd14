package connloss

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("it follows only running jobs")
