package builtin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
)

var (
	errCallEnded = errors.New("the job's call has ended")
	errNoIndex   = errors.New(`a checkpoint belongs to one job: in a bulk call, name it with "index", or put it into "results"`)
)

// answerRequestLocked serves a worker's load or save. c is nil if the call has ended. A value without steps
// is saved before this returns, so that saves keep their order and precede the reply. All that may wait for the
// store happens in another goroutine.
func (w *worker) answerRequestLocked(c *call, l *line) {
	to := requester{input: w.input(), run: l.run, request: l.request}
	if c == nil {
		to.answer(nil, errCallEnded)
		return
	}
	job := c.job(l)
	if job == nil {
		to.answer(nil, errNoIndex)
		return
	}
	if !l.hasCheckpoint {
		go func() { to.answer(stepctx.LoadCheckpoint(job.ctx)) }()
		return
	}
	if notify.IsClosed(c.replaced) {
		jobrun.RequestYield(job.ctx)
	}
	if l.steps != nil {
		request := *l // the reader reuses its line
		go func() { to.answer(nil, request.awaitIfAsked(job.ctx, request.save(job.ctx))) }()
		return
	}
	err := l.save(job.ctx)
	if l.waits {
		go func() { to.answer(nil, jobrun.AwaitCheckpoint(job.ctx, err)) }()
		return
	}
	to.answer(nil, err)
}

// awaitIfAsked returns the result of a request whose save has returned saved.
func (l *line) awaitIfAsked(ctx context.Context, saved error) error {
	if !l.waits {
		return saved
	}
	return jobrun.AwaitCheckpoint(ctx, saved)
}

// requester is where the answer to a request goes.
type requester struct {
	input        *inputPipe
	run, request int64
}

// answer does not block.
func (r requester) answer(checkpoint json.RawMessage, err error) {
	text := fmt.Appendf(nil, `{"run":%d,"answer":%d`, r.run, r.request)
	switch {
	case errors.Is(err, core.ErrYield):
		text = rawjson.AppendMember(text, "yield", []byte("true"))
	case err != nil:
		text = rawjson.AppendMember(text, "error", rawjson.AppendString(nil, mask.URL(err.Error())))
	case checkpoint != nil:
		text = rawjson.AppendMember(text, "checkpoint", checkpoint)
	}
	if errors.Is(err, core.ErrUnavailable) {
		text = rawjson.AppendMember(text, "unavailable", []byte("true"))
	}
	r.input.add(asLine(append(text, '}')))
	r.input.flushSoon()
}
