package supervision

import "io"

// Child describes how a program re-executes itself to run one replica. The child calls Connect
// with its standard input and file descriptor 3, runs the replica with IsolationGoroutine, and
// writes its log to descriptor 4.
type Child struct {
	Path  string
	Args  []string  // the arguments, without the program's name
	Env   []string  // nil = inherit the parent's
	Setup []byte    // returned by Link.Setup in the child
	Log   io.Writer // receives the child's log, one line per Write
}

// Isolation selects where a process's replicas run.
type Isolation string

const (
	IsolationGoroutine Isolation = "goroutine" // replicas run in this OS process; the default
	IsolationOS        Isolation = "os"        // one child process per replica; needs Options.Child
)
