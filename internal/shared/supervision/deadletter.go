package supervision

// DeadDriver selects where a process stores dead letters.
type DeadDriver string

const (
	DeadAuto      DeadDriver = "auto"       // the transport's dead-letter queue; the default
	DeadRedisList DeadDriver = "redis_list" // a list on a Redis transport
	DeadLogOnly   DeadDriver = "log_only"   // logged and discarded; warns at every start
)
