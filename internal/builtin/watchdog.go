package builtin

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"
)

// watchdogScript keeps a list of process groups, and kills them when its input ends.
const watchdogScript = `trap '' HUP INT QUIT TERM
groups=' '
while read -r change id; do
	case $change$groups in
	+*) groups="$groups$id " ;;
	-*" $id "*) groups="${groups%% $id *} ${groups#* $id }" ;;
	esac
done
for id in $groups; do kill -KILL -$id; done`

// watchdog kills the process groups of commands when this OS process dies. The parent-death signal
// reaches only a command itself, so the child of a wrapper script would go on beside the job's next run.
// Without /bin/sh it does nothing.
type watchdog struct {
	mu     sync.Mutex
	groups map[int]bool
	shell  *os.Process // nil before the first command, and after a failure
	input  *os.File
}

// orphans is the watchdog of this OS process.
var orphans = watchdog{groups: map[int]bool{}}

func (w *watchdog) add(leader *os.Process) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.groups[leader.Pid] = true
	w.send('+', leader.Pid)
	if w.shell == nil {
		w.start()
	}
}

func (w *watchdog) remove(leader *os.Process) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.groups, leader.Pid)
	w.send('-', leader.Pid)
}

func (w *watchdog) start() {
	output, input, err := os.Pipe()
	if err != nil {
		return
	}
	defer func() { _ = output.Close() }()
	cmd := exec.Command("/bin/sh", "-c", watchdogScript, "consumer-watchdog") //nolint:noctx // it ends with this OS process
	cmd.Stdin = output
	cmd.Dir = "/"
	setProcessGroup(cmd)
	if err := cmd.Start(); err != nil {
		_ = input.Close()
		return
	}
	w.shell = cmd.Process
	w.input = input
	for id := range w.groups {
		w.send('+', id)
	}
}

// send stops a shell that misses a change, because it could later kill a group with a reused id.
func (w *watchdog) send(change rune, id int) {
	if w.shell == nil {
		return
	}
	_ = w.input.SetWriteDeadline(time.Now().Add(time.Second))
	if _, err := fmt.Fprintf(w.input, "%c %d\n", change, id); err != nil {
		_ = w.shell.Kill()
		_, _ = w.shell.Wait()
		_ = w.input.Close()
		w.shell = nil
	}
}
