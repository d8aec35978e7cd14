package consumertest

import (
	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport"
)

// Config is an option for the functions of this package. It gives them the processes of a config file, so that
// they retry, decode and refuse jobs as production does. The arguments are those of consumer.LoadClient.
//
// No server of the file is contacted. Its stores are in memory, its schedules are off, and its handlers only log.
// Pass it before any other option.
func Config(path string, transports []transport.Transport) consumer.Option {
	return fileOption[consumer.Option](path, transports)
}

// fileUser is the parameter of a consumer.Option.
type fileUser interface {
	UseTestFile(path string, transports []transport.Transport)
}

// fileOption lets the compiler infer that type, which is not exported.
func fileOption[O ~func(S), S fileUser](path string, transports []transport.Transport) O {
	return func(settings S) { settings.UseTestFile(path, transports) }
}
