package app

import (
	"fmt"
	"sync/atomic"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/goconsumer/consumer/internal/feature/audit"
)

// Progress is a progress bar on stderr. The zero value shows nothing.
type Progress struct {
	bars *mpb.Progress
	bar  *mpb.Bar
	done atomic.Int64

	// change gets each count at once, so that the audit entry has it after a forced stop.
	change *audit.Change
}

// StartProgress shows a bar if stderr is a terminal. label describes a finished item, for
// example "replayed". If count fails there is no bar; the command reports the error itself.
func (p *Program) StartProgress(label string, count func() (int64, error)) *Progress {
	b := &Progress{change: p.Audit.Change()}
	if !IsTerminal(p.Process.Stderr) {
		return b
	}
	total, err := count()
	if err != nil {
		return b
	}
	b.bars = mpb.New(mpb.WithOutput(p.Process.Stderr), mpb.WithWidth(48))
	// A bar that is created with its total cannot be ended early.
	b.bar = b.bars.AddBar(0,
		mpb.PrependDecorators(decor.CountersNoUnit("%d / %d ")),
		mpb.AppendDecorators(decor.Any(func(decor.Statistics) string { return fmt.Sprintf(" %d %s", b.done.Load(), label) })))
	b.bar.SetTotal(total, false)
	return b
}

// At sets how many items were visited, and how many of them were acted on.
func (b *Progress) At(visited, done int) {
	b.change.Count(done)
	if b.bar != nil {
		b.done.Store(int64(done))
		b.bar.SetCurrent(int64(visited))
	}
}

// End leaves the bar on the screen.
func (b *Progress) End() {
	if b.bar != nil {
		b.bar.SetTotal(-1, true)
		b.bars.Wait()
	}
}
