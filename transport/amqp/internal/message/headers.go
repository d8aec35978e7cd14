package message

import (
	"math"
	"strconv"
	"strings"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
)

// The driver's own headers. Copy omits them.
const (
	HeaderDue          = "x-job-due"      // a delayed job's due time, in unix ms
	HeaderIsolated     = "x-job-charged"  // unique token of a suspected poison job with one crash counted in advance
	HeaderRedeliveries = "x-job-found"    // redeliveries before this copy was published
	HeaderPriority     = "x-job-priority" // the priority of a message while it waits; see SuspendPriority
	HeaderError        = "x-job-error"
	HeaderAt           = "x-job-at" // unix seconds
	HeaderReason       = "x-job-reason"
	HeaderQueue        = "x-job-queue"
	HeaderProcess      = "x-job-process"
	HeaderTransport    = "x-job-transport"
	HeaderSource       = "x-job-source"
	HeaderType         = "x-job-type"  // job type, which the body lacks with default_job_type
	HeaderState        = "x-job-state" // the rest of the job, if a dead letter's body is the original message; see core.Job.SplitOriginal
	HeaderRoute        = "x-job-route" // routing key of the first publish; see KeepRoute
	HeaderExchange     = "x-job-exchange"
	HeaderUser         = "x-job-user"
)

// BrokerOwned reports whether the broker sets or interprets a header. For example, a
// republished x-death makes RabbitMQ 3 drop the message as a dead-letter cycle.
func BrokerOwned(name string) bool {
	switch name {
	case "x-delivery-count", "x-acquired-count", "CC", "BCC", "x-delay":
		return true
	}
	return isHistory(name)
}

// isHistory reports whether a header tells how the broker has dead-lettered a message.
func isHistory(name string) bool {
	return name == "x-death" || strings.HasPrefix(name, "x-first-death-") || strings.HasPrefix(name, "x-last-death-")
}

// DropLatestDeath gives a message the history that it had before the broker last dead-lettered it.
func DropLatestDeath(headers amqp091.Table) {
	deaths, _ := headers["x-death"].([]any)
	if len(deaths) > 1 {
		headers["x-death"] = deaths[1:]
		return
	}
	for name := range headers {
		if isHistory(name) {
			delete(headers, name)
		}
	}
}

func isOwn(name string) bool {
	switch name {
	case HeaderDue, HeaderIsolated, HeaderRedeliveries, HeaderPriority, HeaderState, HeaderRoute, HeaderExchange, HeaderUser,
		HeaderError, HeaderAt, HeaderReason, HeaderQueue, HeaderProcess, HeaderTransport, HeaderSource, HeaderType:
		return true
	}
	return false
}

// isForeign reports whether a header belongs to the producer.
func isForeign(name string) bool { return !BrokerOwned(name) && !isOwn(name) }

// ForeignHeaders returns the producer's headers.
func ForeignHeaders(table amqp091.Table) []core.Header {
	var out []core.Header
	for name, value := range table {
		if isForeign(name) {
			out = append(out, core.Header{Name: name, Value: value})
		}
	}
	return out
}

// Number reads a numeric header of any type, including floats and text. It rounds up, and
// returns 0 for other values.
func Number(value any) int {
	switch v := value.(type) {
	case string:
		n, _ := strconv.ParseFloat(strings.TrimSpace(v), 64)
		return Number(n)
	case []byte:
		return Number(string(v))
	case float32:
		return Number(float64(v))
	case float64:
		switch {
		case v >= math.MaxInt:
			return math.MaxInt
		case v > 0:
			return int(math.Ceil(v))
		}
		return 0
	case int64:
		return int(v)
	case int32:
		return int(v)
	case int16:
		return int(v)
	case int8:
		return int(v)
	case uint8:
		return int(v)
	case uint16:
		return int(v)
	case uint32:
		return int(v)
	case int:
		return v
	}
	return 0
}

// Text returns a string or byte-array header as a string.
func Text(value any) string {
	switch v := value.(type) {
	case string:
		return v
	case []byte:
		return string(v)
	}
	return ""
}

// Due returns a message's due time, or the zero time if it has no valid one.
func Due(m *amqp091.Delivery) time.Time {
	ms := Number(m.Headers[HeaderDue])
	if ms <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(ms))
}

// DueHeader encodes a due time.
func DueHeader(due time.Time) int64 {
	ms := due.UnixMilli()
	if due.Sub(time.UnixMilli(ms)) > 0 { // never early
		ms++
	}
	return ms
}
