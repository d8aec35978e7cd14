// Package cli, for applications, is the command line of consumer, importable so that a program with its own Go
// handlers has every command:
//
//	var CloseOrder = consumer.Define[Order]("orders", "order.close")
//
//	func main() {
//		cli.Main(cli.Options{Handlers: func(w *consumer.Worker) {
//			CloseOrder.Handle(w, closeOrder)
//		}})
//	}
//
// Results go to stdout; logs and errors go to stderr. Exit codes are constants of
// this package (ExitOK, ExitFailed, …).
package cli

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// Options describes a program. Its zero value is the stock binary without SQL drivers.
type Options struct {
	// Name is the program name in help and errors; default "consumer".
	Name string
	// Handlers registers the program's Go handlers and middleware. It is called once before
	// each command, also in the children of isolation: os. The command line runs the worker,
	// whose Client works once a process starts.
	Handlers func(*consumer.Worker)
	// Alongside is needed only if this binary also has work of its own, such as an HTTP server. The run command calls it.
	// It must return once ctx ends, which it does when the host begins to stop. An error stops the host. The client has
	// the middleware of Handlers, and works until Alongside has returned.
	Alongside func(ctx context.Context, client *consumer.Client) error
	// Registry holds further handlers, for programs that already have a registry. Others use Handlers.
	Registry *core.Registry
	// Transports, such as postgres.Transport(), are added to Redis, RabbitMQ and Kafka, and replace a built-in
	// transport that has the same URL scheme.
	Transports []transport.Transport
	// Formats are added to CloudEvents, Debezium, Celery and the schema registry, and replace a
	// built-in format of the same name.
	Formats []format.Format
	// Databases open the databases of the config: postgres.Driver(), mysql.Driver() or
	// both. The default is none, so that no SQL driver is linked.
	Databases []database.Driver
	// Hooks are lifecycle callbacks for the processes of the run command.
	Hooks processes.Hooks
	// Version is printed by the version command. The default is the module version from the
	// build info.
	Version string
}

// Process holds the arguments, streams, environment and signals of an OS process.
type Process struct {
	// Args are the arguments after the program's own name.
	Args           []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Env            []string // KEY=value, as os.Environ
	// Signals delivers SIGINT, SIGTERM, SIGQUIT and SIGHUP (reload). If it is nil, Execute installs
	// signal handlers and removes them when it returns.
	Signals <-chan os.Signal
}

// Main runs the program with the arguments, streams, environment and signals of
// the OS process and exits with its code.
func Main(opts Options) {
	os.Exit(Execute(context.Background(), opts, Process{
		Args: os.Args[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Env: os.Environ(),
	}))
}

// haltGrace is the time that a command has to requeue jobs after a second signal.
const haltGrace = 500 * time.Millisecond

// auditGrace is the last part of haltGrace, in which an unfinished change is recorded.
const auditGrace = 50 * time.Millisecond

// Execute runs one command line and returns its exit code. The first signal, or cancelling
// ctx, stops the command gracefully. After a second signal, Execute returns 128 plus the number of that
// signal within half a second, even if the command is still running.
func Execute(ctx context.Context, opts Options, p Process) int {
	if p.Signals == nil {
		signals := make(chan os.Signal, 4)
		signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGHUP)
		defer signal.Stop(signals)
		p.Signals = signals
	}
	opts.Name = cmp.Or(opts.Name, "consumer")

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	halt, forceStop := context.WithCancel(context.WithoutCancel(ctx))
	defer forceStop()
	reload := make(chan struct{}, 1)
	prog := &app.Program{Opts: app.Options(opts), Process: app.Process(p), Halt: halt, Reload: reload}
	coldGrace, quitIsCold := coldShutdown(prog)

	done := make(chan int, 1)
	go func() { done <- run(ctx, prog) }()
	var coldDeadline <-chan time.Time // nil until a cold shutdown begins
	for stopping := false; ; {
		select {
		case code := <-done:
			return code
		case <-coldDeadline:
			forceStop()
		case sig := <-p.Signals:
			switch {
			case sig == syscall.SIGHUP:
				notify.Wake(reload) // A pending reload covers this signal too.
			case sig == syscall.SIGQUIT && quitIsCold && coldDeadline == nil:
				stopping = true
				stop(&app.SignalError{Signal: sig})
				coldDeadline = time.After(coldGrace)
			case !stopping:
				stopping = true
				stop(&app.SignalError{Signal: sig})
			default:
				forceStop()
				select {
				case <-done:
				case <-time.After(haltGrace - auditGrace):
					limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditGrace)
					prog.Audit.End(limited, &app.SignalError{Signal: sig}, true)
					cancel()
				}
				return app.ExitCode(&app.SignalError{Signal: sig})
			}
		}
	}
}

// coldShutdownEnv is set by `celery consumer`, because SIGQUIT is Celery's cold shutdown. Its value is
// the time that running jobs then get.
const coldShutdownEnv = "CONSUMER_COLD_SHUTDOWN"

func coldShutdown(p *app.Program) (grace time.Duration, isSet bool) {
	text, _ := p.Process.LookupEnv(coldShutdownEnv)
	grace, err := time.ParseDuration(text)
	return grace, err == nil
}
