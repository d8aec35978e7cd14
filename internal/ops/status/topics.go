package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport"
)

// destinations returns the processes that the checks cover, and the topics at a broker.
func (f *facts) destinations() []*config.Process {
	return append(slicex.Filter(f.config.Processes, f.covers), f.topics()...)
}

// topics returns none if the checks are for some processes, whose own checks cover their topics.
func (f *facts) topics() []*config.Process {
	if len(f.onlyProcesses) > 0 {
		return nil
	}
	return f.config.BrokerTopics()
}

// onlyPublishes reports whether the config has topics, and none of their subscribers.
func (f *facts) onlyPublishes() bool {
	hasSubscribers := func(topic *config.Process) bool { return len(topic.Topic.Processes) > 0 }
	return len(f.config.Topics) > 0 && !slices.ContainsFunc(f.config.Topics, hasSubscribers)
}

// topicBrokersDown is brokersDown for the transports that have topics but no queue.
func topicBrokersDown(ctx context.Context, f *facts) (problems []Problem, _ error) {
	var probed []*config.Process
	for _, topic := range f.topics() {
		isProbed := slices.ContainsFunc(probed, func(other *config.Process) bool { return other.Transport == topic.Transport })
		if !isProbed && len(f.processesOn(topic.Transport)) == 0 {
			probed = append(probed, topic)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	errs := wait.All(probed, func(topic *config.Process) error {
		_, manager, err := host.DriverAs[transport.TopologyManager](f.deps.Connections.OrTopic(), topic.Name, "status")
		if err != nil {
			return nil //nolint:nilerr // An embedded broker, or a driver without this probe, says nothing about an outage.
		}
		_, err = manager.DiffTopology(ctx, f.deps.Binding(topic))
		return err
	})
	for i, topic := range probed {
		if errs[i] == nil {
			continue
		}
		problem := Problem{
			Severity: Critical, Subject: topic.Transport, Processes: []string{topic.Name},
			Remedy: remedyOf(errs[i]), Page: page("hosts"), Command: command("doctor", "--process="+topic.Name),
			outage: outageOf(f.config, topic.Transport, writeerr.CauseOf(errs[i])),
		}
		problem.say(fmt.Sprintf("the broker of topic %s is unavailable", topic.Name), describe(errs[i]))
		problems = append(problems, problem)
	}
	return problems, nil
}

// fullSubscribers reports the events that a healthy broker has given to only some of their subscribers.
func fullSubscribers(_ context.Context, f *facts) (problems []Problem, _ error) {
	for _, endpoint := range f.config.Transports {
		e, found := f.evidenceOfBroker(endpoint.Name, func(c writeerr.Cause) bool { return c == writeerr.PartlyDelivered })
		if !found {
			continue
		}
		problem := Problem{
			Severity: Critical, Subject: e.Subject, Processes: e.subjects, Since: e.First,
			Remedy: "let that subscriber catch up, or raise the length limit of its queue; the other subscribers get each resent event again",
			Page:   page("processes"), Command: command("doctor", "--process="+e.Subject),
			key: endpoint.Name,
		}
		problem.say(fmt.Sprintf("a subscriber's queue refuses the events of %s, most likely because it is full", e.Subject), e.err().Error())
		problems = append(problems, problem)
	}
	return problems, nil
}

// fewPartitions reports the topics that somebody has created with fewer partitions than the config asks for.
func fewPartitions(ctx context.Context, f *facts) (problems []Problem, unknown error) {
	type result struct {
		shortfalls []brokerops.Shortfall
		err        error
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	destinations := f.destinations()
	results := wait.All(destinations, func(to *config.Process) (r result) {
		if _, checker, err := host.DriverAs[brokerops.PartitionChecker](f.deps.Connections.OrTopic(), to.Name, "status"); err == nil {
			r.shortfalls, r.err = checker.Shortfalls(ctx, f.deps.Binding(to))
		}
		return r
	})
	for i, to := range destinations {
		unknown = cmp.Or(unknown, f.unexplained(to, results[i].err))
		for _, shortfall := range results[i].shortfalls {
			key := to.Transport + ":" + shortfall.Topic
			if n := slices.IndexFunc(problems, func(p Problem) bool { return p.key == key }); n >= 0 {
				problems[n].Processes = append(problems[n].Processes, to.Name)
				continue
			}
			problems = append(problems, Problem{
				Severity: Warning, Subject: shortfall.Topic, Processes: []string{to.Name},
				Message: shortfall.Problem + ", and only one worker for each partition gets jobs", Remedy: shortfall.Fix,
				Page: page("processes"), Command: command("topology", "diff", "--process="+to.Name),
				key: key,
			})
		}
	}
	return problems, unknown
}

// unreadTopics reports the records that a process has left in a topic to which it no longer subscribes.
func unreadTopics(ctx context.Context, f *facts) (problems []Problem, unknown error) {
	type result struct {
		topics []brokerops.Unread
		err    error
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	byTransport := map[string][]core.Binding{}
	for _, process := range f.config.Processes {
		byTransport[process.Transport] = append(byTransport[process.Transport], f.deps.Binding(process))
	}
	covered := slicex.Filter(f.config.Processes, f.covers)
	results := wait.All(covered, func(process *config.Process) (r result) {
		if _, finder, err := host.DriverAs[brokerops.UnreadFinder](f.deps.Connections, process.Name, "status"); err == nil {
			r.topics, r.err = finder.Unread(ctx, f.deps.Binding(process), byTransport[process.Transport])
		}
		return r
	})
	for i, process := range covered {
		unknown = cmp.Or(unknown, f.unexplained(process, results[i].err))
		for _, topic := range results[i].topics {
			problems = append(problems, Problem{
				Severity: Warning, Subject: process.Name, Processes: []string{process.Name},
				Message: fmt.Sprintf("process %s no longer subscribes to Kafka topic %s, where it has left %s unread", process.Name, topic.Topic, count(topic.Records, "record", "records")),
				Remedy:  "list the process in a topic with that name until it has run them, with copies: true if that topic now sends copies; to give them up, run " + topic.Forget,
				Page:    page("processes"), Command: command("doctor", "--process="+process.Name),
				key: process.Name + ":unread:" + topic.Topic,
			})
		}
	}
	return problems, unknown
}

// unexplained returns the error of a call to a broker, unless other checks report it as an outage or an invalid setting.
func (f *facts) unexplained(to *config.Process, err error) error {
	if err == nil || host.IsUnreachable(err) || setuperr.Is(err) || f.isBrokerDown(to.Transport) {
		return nil
	}
	return fmt.Errorf("transport %s: %w", to.Transport, err)
}
