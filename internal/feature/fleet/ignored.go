package fleet

import (
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// ignoredOptionTime is how long heartbeats list an ignored option after its latest job. A reload that corrects
// a key does not end that, because the waiting jobs keep their old one.
const ignoredOptionTime = 15 * time.Minute

// IgnoredOption says why some jobs of a process lack the order or deadline that was asked for.
type IgnoredOption struct {
	Process string `json:"process"`
	Cause   string `json:"cause"`
	Remedy  string `json:"remedy"`
	Type    string `json:"type" doc:"The type of a recent such job. With isolation: os, the pattern of its handler."`
}

// ignoredOptions keeps the latest eventkind.OptionIgnored of each process and cause. It is safe for concurrent use.
type ignoredOptions struct {
	mu   sync.Mutex
	seen []sighting
}

type sighting struct {
	IgnoredOption
	at time.Time
}

// noteIgnoredOption takes the events of this OS process and those of its children.
func (a *agent) noteIgnoredOption(e *core.Event) {
	if e.Kind != eventkind.OptionIgnored {
		return
	}
	option := IgnoredOption{Process: e.Process, Cause: errtext.Cut(e.Cause, maxReasonBytes), Remedy: e.Reason, Type: e.Type}
	if e.Job != nil {
		option.Type = errtext.Cut(e.Job.Type, maxTextBytes)
	}
	a.ignored.add(sighting{IgnoredOption: option, at: time.Now()})
}

func (o *ignoredOptions) add(latest sighting) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen = slices.DeleteFunc(o.seen, func(s sighting) bool { return s.Process == latest.Process && s.Cause == latest.Cause })
	o.seen = append(o.seen, latest)
}

func (o *ignoredOptions) current() (options []IgnoredOption) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen = slices.DeleteFunc(o.seen, func(s sighting) bool { return time.Since(s.at) >= ignoredOptionTime })
	for _, s := range o.seen[:min(len(o.seen), maxProcesses)] {
		options = append(options, s.IgnoredOption)
	}
	return options
}
