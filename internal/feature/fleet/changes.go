package fleet

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("it describes hosts, and no waiting job")
