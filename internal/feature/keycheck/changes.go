package keycheck

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("it looks only at delivered jobs")
