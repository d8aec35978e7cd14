package processes

import (
	"errors"
	"os"
	"os/exec"
	"sync"
	"time"
)

// childPipes are the parent's ends of the pipes to one child.
type childPipes struct {
	commands  *os.File // writes to the child's standard input
	reports   *os.File // reads the child's descriptor 3
	log       *os.File // reads the child's descriptor 4
	childEnds []*os.File
}

func openPipes(cmd *exec.Cmd) (p *childPipes, err error) {
	p = &childPipes{}
	pipe := func() (r, w *os.File) {
		var e error
		r, w, e = os.Pipe()
		if e != nil {
			err = errors.Join(err, e)
		}
		return r, w
	}
	stdin, commands := pipe()
	reports, reportsEnd := pipe()
	log, logEnd := pipe()
	p.commands = commands
	p.reports = reports
	p.log = log
	p.childEnds = []*os.File{stdin, reportsEnd, logEnd}
	if err != nil {
		p.closeAll()
		return nil, err
	}
	cmd.Stdin = stdin
	cmd.ExtraFiles = []*os.File{reportsEnd, logEnd}
	return p, nil
}

// closeChildEnds closes the parent's copies of the child's descriptors, so that readers see
// EOF when the child exits.
func (p *childPipes) closeChildEnds() {
	for _, f := range p.childEnds {
		_ = f.Close()
	}
}

func (p *childPipes) closeAll() {
	p.closeChildEnds()
	for _, f := range []*os.File{p.commands, p.reports, p.log} {
		_ = f.Close()
	}
}

// close gives the readers up to outputWait to drain the pipes, closes them and waits for the
// readers to return.
func (p *childPipes) close(users *sync.WaitGroup) {
	_ = p.commands.Close()
	done := make(chan struct{})
	go func() {
		users.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(outputWait): // a grandchild still holds a write end
	}
	_ = p.reports.Close()
	_ = p.log.Close()
	<-done
}
