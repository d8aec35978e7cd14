package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/checkpoint"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// publish sends a batch to the target. Its error names the jobs that have arrived, so that they leave the source.
func (m *move) publish(ctx context.Context, port core.PublishPort, batch []transport.StoredJob) error {
	jobs, err := m.decodeAll(ctx, batch)
	if err != nil {
		return err
	}
	messages := make([]core.Message, len(batch))
	for i, stored := range batch {
		messages[i] = m.message(stored, jobs[i])
	}
	if m.cycle.cycles(idsOf(messages)) {
		return host.Errorf(host.ErrInvalid, "the same jobs keep returning to %s, so %s seems to use the same queue; no job was lost", m.from.Name, m.to.Name)
	}
	result := &transport.PartialError{}
	result.Stored, result.Err = m.send(ctx, port, messages)
	err = m.noteArrived(ctx, transport.StoredOf(messages, result), transport.StoredOf(jobs, result))
	result.Err = errors.Join(result.Err, err)
	if result.Err != nil {
		return result
	}
	return nil
}

// decodeAll returns the result of decode for each message, with the job's latest checkpoint.
func (m *move) decodeAll(ctx context.Context, batch []transport.StoredJob) ([]*core.Job, error) {
	jobs := make([]*core.Job, len(batch))
	var decoded []checkpoint.Waiting
	for i, stored := range batch {
		job, err := m.decode(ctx, stored)
		if err != nil {
			return nil, err
		}
		jobs[i] = job
		if isDecoded(job) {
			decoded = append(decoded, checkpoint.Waiting{Job: job, HasRun: stored.Returned})
		}
	}
	restored, err := checkpoint.Restore(ctx, m.service, m.from.Name, decoded)
	if err != nil {
		return nil, err
	}
	return jobs, checkpoint.Keep(ctx, m.service, m.to.Name, restored)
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

// noteArrived counts the messages that the target has confirmed, and lets the stores follow their jobs.
func (m *move) noteArrived(ctx context.Context, messages []core.Message, jobs []*core.Job) error {
	var moved []core.Outgoing
	for i, message := range messages {
		if message.Delay > 0 {
			m.report.Delayed++
		} else {
			m.report.Ready++
		}
		if isDecoded(jobs[i]) {
			moved = append(moved, core.Outgoing{Job: jobs[i], Delay: message.Delay})
		}
	}
	for _, out := range moved {
		if out.Delay > 0 && !m.isSwitch() {
			m.removal.Add(out.Job, time.Now().Add(out.Delay))
		}
	}
	m.tellFeatures(ctx, moved)
	m.progress()
	return m.track(ctx, idsOf(messages))
}

func idsOf(messages []core.Message) []string {
	ids := make([]string, len(messages))
	for i, message := range messages {
		ids[i] = message.ID
	}
	return ids
}
