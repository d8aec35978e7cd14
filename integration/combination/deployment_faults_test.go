package combination

import (
	"syscall"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

func (d *deployment) inject(e *event) (deleted [][]byte) {
	switch {
	case e.is(actAwait):
		d.planned.Wait()
	case e.is(actCrash, actRestart):
		d.replaceHost(e)
	case e.is(actPause):
		resume := pauseFleet(d.T.Context(), d, e, d.processes[0])
		d.faults.Go(func() {
			wait.Sleep(d.T.Context(), e.duration)
			resume()
		})
	default:
		d.failServer(e)
	}
	return nil
}

func (d *deployment) replaceHost(e *event) {
	var ids []int
	for _, p := range d.programs {
		ids = append(ids, p.Cmd.Process.Pid)
	}
	e.aim(ids)
	e.begin = time.Now()
	p := d.programs[e.host]
	if e.is(actCrash) {
		p.Kill()
	} else {
		p.Signal(syscall.SIGTERM)
		p.Wait(time.Minute)
	}
	e.end = time.Now()
	d.programs[e.host] = d.start()
}

func (d *deployment) failServer(e *event) {
	undo := d.beginFault(e)
	over := make(chan struct{})
	d.faults.Go(func() {
		defer close(over)
		wait.Sleep(d.T.Context(), e.duration)
		undo()
		e.end = time.Now()
	})
	if e.isPlanned {
		d.planned.Go(func() { <-over })
	}
}

// beginFault stops or freezes the server itself if the plan says so. Any other fault is one of the network.
func (d *deployment) beginFault(e *event) (undo func()) {
	proxy := d.proxies[e.server]
	switch {
	case e.is(actReboot):
		own := d.Broker.(e2e.Private)
		own.Stop()
		return func() { own.Restart(d.T) }
	case e.is(actStall) && e.isPlanned:
		own := d.Broker.(e2e.Private)
		own.Pause(d.T)
		return func() { own.Resume(d.T) }
	case e.is(actSlow):
		proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
			if c.Direction == testproxy.ToClient {
				wait.Sleep(d.T.Context(), e.answerTime)
			}
			return testproxy.Pass
		})
		return func() { proxy.Filter(nil) }
	case e.is(actOutage):
		proxy.Refuse(true)
		proxy.Cut()
		return func() { proxy.Refuse(false) }
	}
	proxy.Stall(testproxy.ToClient)
	return func() {
		if e.is(actLoseReply) {
			proxy.Cut()
		}
		proxy.Resume(testproxy.ToClient)
	}
}
