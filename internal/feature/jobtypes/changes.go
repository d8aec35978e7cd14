package jobtypes

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("it describes handlers, and no job")
