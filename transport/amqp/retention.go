package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// What queues that others have declared, or have made policies for, do to the messages
// in them: a process must know it before it trusts them.

// defaultReturns is the delivery limit of a quorum queue without x-delivery-limit
// from RabbitMQ 4 on.
const defaultReturns = 20

// leastReturns is the smallest delivery limit with which a dead queue can be looked
// at: every look is a return.
const leastReturns = 10_000

// returnLimit is how often a queue takes a message back before it drops or
// dead-letters it; 0 = without end.
type returnLimit int64

// returns is the limit of a queue with these arguments.
func (a arguments) returns(major int) (limit returnLimit, limited bool) {
	if a.text("x-queue-type") != string(QueueQuorum) {
		return 0, false
	}
	n, set := a.number("x-delivery-limit")
	switch {
	case !set:
		return defaultReturns, major >= 4
	case n < 0:
		return 0, major < 4 // which reads it as 0
	}
	return returnLimit(n), true
}

// check refuses an entry that could be lost by one of the next looks.
func (limit returnLimit) check(queue string, g *browse.Message, log *slog.Logger) error {
	count := int64(message.Number(g.Headers["x-delivery-count"]))
	switch {
	case limit == 0 || count < int64(limit)/2:
		return nil
	case count < int64(limit)-int64(limit)/100:
		log.Warn("a dead letter has been looked at so often that the broker will drop it some day: replay or purge it", "queue", queue, "looks", count, "limit", int64(limit))
		return nil
	}
	return core.Setupf("a dead letter in queue %q has been looked at %d times, and the broker drops it after %d: move the messages to another queue and back (a shovel does) before looking again", queue, count, int64(limit))
}

// agrees says whether the process has agreed to lose dead letters.
func (t topology) agrees() bool { return slices.Contains(t.accept, "retention") }

// readable says whether the dead queue can be looked at without losing anything, and of
// which type it is, "" if that cannot be told.
func (l *DeadLetters) readable(ctx context.Context, c *broker.Conn) (limit returnLimit, kind QueueType, err error) {
	dead := l.topology.dead
	args, err := l.driver.lawsOf(ctx, l.topology, c, l.binding.Logger, dead, "x-queue-type", "x-delivery-limit", "x-single-active-consumer")
	if errors.Is(err, errUntold) {
		err = core.Setupf("queue %q may drop dead letters that are looked at, and its x-delivery-limit cannot be told: give the user of the URL the right to configure %q, name the transport's management URL, or agree to the risk with accept: [retention]", dead, dead)
	}
	if err != nil && l.topology.agrees() && core.IsSetup(err) {
		return 0, kind, nil
	}
	if err != nil {
		return 0, "", err
	}
	if args["x-single-active-consumer"] == true {
		return 0, "", core.Setupf("queue %q has x-single-active-consumer, with which dead letters cannot be looked at in order: use a dead queue without it", dead)
	}
	kind = QueueType(cmp.Or(args.text("x-queue-type"), string(QueueClassic)))
	if kind == "stream" {
		return 0, "", core.Setupf("queue %q is a stream, from which nothing can be removed: use a quorum or classic dead queue", dead)
	}
	major, _ := c.Version()
	limit, limited := args.returns(major)
	switch {
	case !limited:
		return 0, kind, nil
	case limit >= leastReturns:
		return limit, kind, nil
	case l.topology.agrees():
		l.binding.Logger.Warn("every look at the dead letters of this queue brings them nearer to its x-delivery-limit, with which they are lost", "queue", dead, "limit", int64(limit))
		return 0, kind, nil
	}
	why := fmt.Sprintf("x-delivery-limit is %d", limit)
	if _, set := args["x-delivery-limit"]; !set {
		why = fmt.Sprintf("without x-delivery-limit RabbitMQ %d's default is %d", major, defaultReturns)
	}
	return 0, "", core.Setupf("queue %q drops dead letters that are looked at too often (%s): use a dead queue with x-delivery-limit: %d, or agree to the loss with accept: [retention]", dead, why, deliveryLimit)
}

// verify looks at queues that the process takes as they are: a dead queue that drops
// what is in it is refused, and what may cost a job is said.
func (d *Driver) verify(ctx context.Context, t topology, c *broker.Conn, log *slog.Logger) error {
	if t.options.Declare == DeclareAuto && d.management == nil { // they have the process's own arguments
		return nil
	}
	dead, err := d.lawsOf(ctx, t, c, log, t.dead, "x-queue-type", "x-delivery-limit", "x-message-ttl", "x-expires", "x-max-length", "x-max-length-bytes", "x-overflow")
	if err == nil {
		err = t.verifyDead(dead, c, log)
	}
	work := arguments{}
	if err == nil {
		work, err = d.lawsOf(ctx, t, c, log, t.queue, "x-queue-type", "x-delivery-limit", "x-dead-letter-exchange")
	}
	if errors.Is(err, errUntold) {
		log.Warn("whether the process's queues drop messages is not known: they do not exist, or the user of the URL has no right to configure them", "queue", t.queue, "dead_queue", t.dead)
		return nil
	}
	if err != nil {
		return err
	}
	major, _ := c.Version()
	if limit, limited := work.returns(major); limited && work.text("x-dead-letter-exchange") == "" {
		log.Warn("the broker drops a job that came back so often, also by deploys and cut connections, unless a policy says otherwise: "+
			"give the queue the arguments x-delivery-limit and x-dead-letter-exchange", "queue", t.queue, "x-delivery-limit", int64(limit))
	}
	return nil
}

func (t topology) verifyDead(args arguments, c *broker.Conn, log *slog.Logger) error {
	why := args.forgets()
	if why != "" && !t.agrees() {
		return core.Setupf("process %s: queue %q loses dead letters, since %s: use a dead queue, and policies, without that, or agree to it with accept: [retention]", t.process, t.dead, why)
	}
	if why != "" {
		log.Warn("dead letters of this process are lost some day", "queue", t.dead, "why", why)
	}
	major, _ := c.Version()
	if limit, limited := args.returns(major); limited && limit < leastReturns {
		log.Warn("dead letters of this process cannot be looked at, since the broker would drop them after so many looks: give the dead queue a larger x-delivery-limit",
			"queue", t.dead, "x-delivery-limit", int64(limit))
	}
	return nil
}

// forgets says by which argument a queue drops messages that nobody takes; "" = it
// keeps them.
func (a arguments) forgets() string {
	if ttl, set := a.number("x-message-ttl"); set {
		return fmt.Sprintf("x-message-ttl drops them after %s", time.Duration(ttl)*time.Millisecond)
	}
	if idle, set := a.number("x-expires"); set {
		return fmt.Sprintf("x-expires deletes the whole queue when it is unused for %s", time.Duration(idle)*time.Millisecond)
	}
	for _, name := range []string{"x-max-length", "x-max-length-bytes"} {
		if most, set := a.number(name); set && !strings.HasPrefix(a.text("x-overflow"), "reject-publish") {
			return fmt.Sprintf("%s: %d drops the oldest (x-overflow: reject-publish does not)", name, most)
		}
	}
	return ""
}
