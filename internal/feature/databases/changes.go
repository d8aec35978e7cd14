package databases

import "github.com/goconsumer/consumer/internal/host"

var answerChange = host.Unaffected("it only provides a store of dead letters, which a change uses like that of a broker")
