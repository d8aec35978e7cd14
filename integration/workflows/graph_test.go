package workflows

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/goconsumer/consumer"
)

const (
	stepType    = "graph.step"
	maxAttempts = 2
)

// processes are on Redis, RabbitMQ and Kafka.
var processes = []string{"onredis", "onrabbit", "onkafka"}

// behaviour is what the handler of a step does.
type behaviour string

const (
	succeed   behaviour = "succeed"
	retryOnce behaviour = "retry-once"
	exhaust   behaviour = "exhaust"
	fail      behaviour = "fail"
	discard   behaviour = "discard"
)

func (b behaviour) succeeds() bool { return b == succeed || b == retryOnce }

// attempts is the number of the attempt that ends the step.
func (b behaviour) attempts() int {
	if b == retryOnce || b == exhaust {
		return maxAttempts
	}
	return 1
}

// condition is a step's when.
type condition string

const (
	onSuccess condition = "succeeded"
	always    condition = "always"
	onFailure condition = "failed"
)

// step is the definition of a step, and also its payload.
type step struct {
	Name, Process string
	Needs         []string `json:",omitempty"`
	When          condition
	Does          behaviour
	Work          time.Duration
	Adds          []step `json:",omitempty"` // on every attempt, before the outcome
}

// graph is a workflow. A step comes after those that it needs.
type graph struct {
	id    string
	steps []step
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

type generator struct {
	*rand.Rand
	failing bool // half of the graphs have no failing step, so that many run to their end
}

func generate(seed int) graph {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	return graph{fmt.Sprint("seed-", seed), generator{r, seed%2 == 1}.steps("s", pick(r, 1, 3, 5, 8, 12), 0, nil)}
}

// steps returns n steps that may need each other and the given ones, which have succeeded.
func (g generator) steps(prefix string, n, depth int, succeeded []string) []step {
	steps, candidates := make([]step, n), slices.Clone(succeeded)
	for i := range steps {
		s := step{
			Name: fmt.Sprint(prefix, i), Process: pick(g.Rand, processes...), When: onSuccess,
			Does: succeed, Work: pick[time.Duration](g.Rand, 0, 0, 5, 30, 150) * time.Millisecond,
		}
		for _, k := range g.Perm(len(candidates))[:min(len(candidates), pick(g.Rand, 0, 1, 1, 2, 3, 12))] {
			s.Needs = append(s.Needs, candidates[k])
		}
		if len(s.Needs) > 0 || depth > 0 {
			s.When = pick(g.Rand, onSuccess, onSuccess, onSuccess, onSuccess, onSuccess, always, always, onFailure)
		}
		n := g.IntN(20)
		switch {
		case n == 0:
			s.Does = retryOnce
		case n < 5 && g.failing:
			s.Does = pick(g.Rand, fail, fail, discard, exhaust)
		}
		if depth < 2 && g.IntN(6) == 0 {
			var known []string
			if s.When == onSuccess && depth == 0 {
				known = s.Needs
			}
			s.Adds = g.steps(s.Name+".", pick(g.Rand, 1, 2, 4), depth+1, known)
		}
		steps[i], candidates = s, append(candidates, s.Name)
	}
	return steps
}

// build turns steps into those of the Go API.
func build(steps []step) consumer.Steps {
	parts := make([]consumer.Steps, len(steps))
	for i, s := range steps {
		parts[i] = consumer.Step(s.Name, s.Process, stepType, s).Needs(s.Needs...)
		switch s.When {
		case always:
			parts[i] = parts[i].When(consumer.WhenAlways)
		case onFailure:
			parts[i] = parts[i].When(consumer.WhenFailed)
		}
	}
	return consumer.Batch(parts...)
}
