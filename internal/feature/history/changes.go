package history

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("it counts past runs")
