package manifest

import (
	"cmp"
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/processes"
)

func (v *View) hideBroker(p *config.Process) {
	p.Transport = address.HiddenTransport
	_, exists := host.FindEndpoint(v.Config, address.HiddenTransport)
	if !exists {
		v.Config.Transports = append(v.Config.Transports, processes.Endpoint{Name: address.HiddenTransport})
	}
}

// Err refuses an action that needs the missing part. Like an embedded broker, that part is inside another program.
func (g Gap) Err() error {
	return host.Errorf(host.ErrEmbedded, "%s; the service's own dashboard and Client can do this", g.Reason)
}

// refusal returns the error of a queue's first gap in one of some parts, or nil.
func (v *View) refusal(queueName string, parts ...Part) error {
	for _, gap := range v.Gaps {
		if gap.Queue == queueName && slices.Contains(parts, gap.Part) {
			return gap.Err()
		}
	}
	return nil
}

// CheckChange returns why the jobs or dead letters of a queue cannot be changed, or nil.
func (v *View) CheckChange(queueName string) error {
	return v.refusal(queueName, Broker, Records, TrackingOptions)
}

// Restrict makes a service on v.Config refuse the actions for which v has a gap. Attach the result first.
func (v *View) Restrict(options *host.Options) host.Attachment {
	options.Drivers = map[string]core.Driver{address.HiddenTransport: hiddenDriver{v}}
	return host.Attachment{Name: "manifest", DeadLetters: v.checkDeadLetters, Changes: v.answerChange}
}

func (v *View) checkDeadLetters(p *config.Process) (host.DeadLetterStore, error) {
	return nil, v.refusal(p.Name, Broker, DeadLetters)
}

func (v *View) answerChange(kind host.ChangeKind) host.Answer {
	if kind == host.Cancel {
		return host.Answer{} // A cancellation needs only the job's record.
	}
	return host.Answer{Check: func(_ context.Context, change *host.Change) error {
		return cmp.Or(v.CheckChange(change.Process), v.CheckChange(change.Target))
	}}
}

// hiddenDriver is the driver of address.HiddenTransport.
type hiddenDriver struct{ view *View }

func (d hiddenDriver) OpenSource(_ context.Context, b core.Binding, _ core.Notices) (core.Source, error) {
	return nil, d.view.refusal(b.Process, Broker)
}

func (d hiddenDriver) OpenPublisher(_ context.Context, b core.Binding) (core.PublishPort, error) {
	return nil, d.view.refusal(b.Process, Broker)
}

func (hiddenDriver) Close(context.Context) error { return nil }
