package manifest

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("it describes settings, and no job")
