package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// publish sends a batch to the target. Its error names the jobs that have arrived, so that they leave the source.
func (m *move) publish(ctx context.Context, path *host.Path, port core.PublishPort, batch []transport.StoredJob) error {
	jobs := make([]*host.ChangedJob, len(batch))
	var decoded []*host.ChangedJob
	for i, stored := range batch {
		job, err := m.decode(ctx, stored)
		if err != nil {
			return err
		}
		jobs[i] = &host.ChangedJob{Old: job, Due: stored.Due, New: job, Delay: delayUntil(stored.Due), HasLostRun: stored.Returned}
		if isDecoded(job) {
			decoded = append(decoded, jobs[i])
		}
	}
	result := &brokerops.PartialError{Stored: make([]bool, len(batch))}
	err := path.Apply(ctx, decoded, func([]*host.ChangedJob) error {
		messages := make([]core.Message, len(batch))
		for i, stored := range batch {
			if jobs[i].Err != nil { // The later jobs must not overtake one that a feature has refused.
				return jobs[i].Err
			}
			if jobs[i].Delay == 0 {
				stored.Due = time.Time{}
			}
			messages[i] = m.message(stored, jobs[i].New)
		}
		if m.cycle.cycles(idsOf(messages)) {
			return host.Errorf(host.ErrInvalid, "the same jobs keep returning to %s, so %s seems to use the same queue; no job was lost", m.from.Name, m.to.Name)
		}
		result.Stored, result.Err = m.send(ctx, port, messages)
		m.noteSent(messages, jobs, result)
		return nil
	})
	result.Err = errors.Join(result.Err, err)
	if result.Err != nil {
		return result
	}
	return nil
}

func isDecoded(job *core.Job) bool { return job != nil && job.Type != core.TypeUndecoded }

// send publishes messages until the target refuses one, and reports which it has confirmed.
func (m *move) send(ctx context.Context, port core.PublishPort, messages []core.Message) (confirmed []bool, failed error) {
	confirmed = make([]bool, len(messages))
	for first := 0; first < len(messages) && failed == nil; {
		part := m.nextPart(messages[first:])
		errs := port.Publish(ctx, part)
		for i, message := range part {
			if errs == nil || errs[i] == nil {
				confirmed[first+i] = true
				m.largest = max(m.largest, len(message.Body))
				continue
			}
			m.report.Incomplete = m.report.Incomplete || !errors.Is(errs[i], core.ErrTooLarge)
			failed = cmp.Or(failed, fmt.Errorf("publish job %q to %s: %w", message.ID, m.to.Name, errs[i]))
		}
		first += len(part)
	}
	return confirmed, failed
}

// nextPart returns the first messages that can be sent together. One that is larger than all so far goes alone. If the
// target refuses it for its size, no later job has overtaken it, and no other confirmation is lost with the channel.
func (m *move) nextPart(messages []core.Message) []core.Message {
	larger := slices.IndexFunc(messages, func(message core.Message) bool { return len(message.Body) > m.largest })
	if larger < 0 {
		return messages
	}
	return messages[:max(larger, 1)]
}

// noteSent counts the messages that the target has confirmed, and fails the jobs of the others.
func (m *move) noteSent(messages []core.Message, jobs []*host.ChangedJob, result *brokerops.PartialError) {
	for i, message := range messages {
		jobs[i].Delay = message.Delay
		switch {
		case !result.Stored[i]:
			jobs[i].Err = result.Err
		case message.Delay > 0:
			m.report.Delayed++
		default:
			m.report.Ready++
		}
	}
	m.progress()
}

func idsOf(messages []core.Message) []string {
	return slicex.Map(messages, func(message core.Message) string { return message.ID })
}
