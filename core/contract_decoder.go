package core

import (
	"context"
	"errors"
)

// Decoder turns the messages of other programs into jobs. Package format has ready ones. A process
// with a decoder reads its queue only through it, and keeps its own envelopes apart; see
// [ContentForeign].
type Decoder interface {
	// Decode returns a new job with at least a Type. Its Payload is a JSON object or array, and may
	// share m's memory. Without an ID, the job gets one that is derived from the message. A meta.dueAt
	// in the future delays it. Decode may add the headers and properties that a body contains to m, but
	// must not change m otherwise.
	//
	// An error that wraps [ErrDecodeLater] leaves the message at the broker. Any other makes it a dead
	// letter with the error's text, which must not quote the body.
	//
	// Decode is called concurrently, and again for a replayed job. Fetching waits for it, so it must
	// return soon after ctx ends.
	Decode(ctx context.Context, m *Origin) (*Job, error)
}

// DecoderFunc is a function that implements [Decoder].
type DecoderFunc func(ctx context.Context, m *Origin) (*Job, error)

// Decode calls f.
func (f DecoderFunc) Decode(ctx context.Context, m *Origin) (*Job, error) { return f(ctx, m) }

// QueueSplitter is implemented by decoders whose producers use a list per priority on brokers that have
// no priorities.
type QueueSplitter interface {
	// LowerQueues returns the names of those lists, highest priority first, without queue itself.
	LowerQueues(queue string) []string
}

// ErrDecodeLater is wrapped by a [Decoder] that needs a service which is down. The process is not
// ready, and the message waits without using an attempt. So do the later ones of its partition, or
// else of its queue.
var ErrDecodeLater = errors.New("cannot decode now")

// Content says what a queue holds, and so where a driver may write envelopes.
type Content uint8

const (
	// ContentEnvelopes is a queue of envelopes.
	ContentEnvelopes Content = iota
	// ContentMixed is a queue of envelopes and of plain messages, which get a default job type. Its
	// deliveries need Route, Timestamp and Properties.
	ContentMixed
	// ContentForeign is a queue that other programs write, and may read, in their own format. Its
	// deliveries need the same fields. The driver keeps all envelopes in objects that only this process
	// reads: retries as well as delayed, replayed and newly published jobs.
	ContentForeign
)

// TypeUndecoded is the type of a job that only carries a message which is yet to be decoded. Such a job
// never runs: a process decodes its [Origin] instead.
const TypeUndecoded = "(undecoded)"

// Undecoded returns a job of type [TypeUndecoded]. id is used if the message turns out to have none.
func Undecoded(m *Origin, id string) *Job {
	job := &Job{ID: id, Type: TypeUndecoded, Payload: []byte("{}")}
	origin := *m
	job.adopt(&origin)
	return job
}

// DecodeAgain makes the next process that has a [Decoder] decode the job's original message again, so
// that a corrected config applies. The job keeps its ID and its counts. It has no effect on a job
// without an [Origin], or on one that is [Job.Edited].
func (j *Job) DecodeAgain() {
	if j.origin != nil {
		origin := *j.origin // other copies of the job share it
		origin.decodeAgain = true
		j.origin = &origin
	}
}
