package management

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"

	"github.com/goconsumer/consumer/internal/base/shellword"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

// Policy is a user policy or an operator policy.
type Policy struct {
	Name       string `json:"name"`
	Pattern    string `json:"pattern"`
	ApplyTo    string `json:"apply-to"`
	Priority   int    `json:"priority"`
	Definition Values `json:"definition"`
	Operator   bool   `json:"-"`
}

// Policies are the policies of a vhost. A list is nil if the user may not read it.
type Policies struct{ user, operator []Policy }

// Policies lists the vhost's policies. Unlike queue statistics, the lists are current.
func (c *Client) Policies(ctx context.Context) (Policies, error) {
	var p Policies
	for path, list := range map[string]*[]Policy{"policies": &p.user, "operator-policies": &p.operator} {
		if _, err := c.get(ctx, list, path, c.vhost); err != nil && !setuperr.Is(err) {
			return Policies{}, err
		}
	}
	return p, nil
}

// Listed reports whether the user policies could be read.
func (p Policies) Listed() bool { return p.user != nil }

// Match works out the user policy and the operator policy of a queue, in that order.
// certain is false if the broker might choose differently.
func (p Policies) Match(queue, queueType string) (applied []Policy, certain bool) {
	user, userCertain := match(p.user, queue, queueType)
	operator, operatorCertain := match(p.operator, queue, queueType)
	operator.Operator = true
	return []Policy{user, operator}, userCertain && operatorCertain
}

// match returns the matching policy of the highest priority, or the zero value.
func match(list []Policy, queue, queueType string) (best Policy, certain bool) {
	certain = list != nil
	for _, p := range list {
		if p.ApplyTo != "all" && p.ApplyTo != "queues" && p.ApplyTo != queueType+"_queues" {
			continue
		}
		matches, err := regexp.MatchString(p.Pattern, queue) // fails on PCRE syntax such as lookahead
		if err == nil && !matches {
			continue
		}
		switch {
		case best.Name == "" || p.Priority > best.Priority:
			best, certain = p, err == nil && p.supportedBy(queueType)
		case p.Priority == best.Priority:
			certain = false
		}
	}
	if !certain {
		return Policy{}, false
	}
	return best, true
}

// supportedBy reports whether all versions support every key for the queue type. The
// broker skips a whole policy for one unsupported key.
func (p Policy) supportedBy(queueType string) bool {
	for key := range p.Definition {
		switch key {
		case "message-ttl", "expires", "max-length", "max-length-bytes", "overflow", "dead-letter-exchange", "dead-letter-routing-key", "consumer-timeout":
		case "delivery-limit", "dead-letter-strategy":
			if queueType != "quorum" {
				return false
			}
		default:
			return false
		}
	}
	return true
}

// Reported is Match according to the queue's statistics, which merge the two definitions.
func (p Policies) Reported(q Queue) []Policy {
	user := Policy{Name: q.Policy, Definition: Values{}}
	operator := Policy{Name: q.OperatorPolicy, Definition: Values{}, Operator: true}
	i := slices.IndexFunc(p.user, func(listed Policy) bool { return listed.Name == q.Policy })
	for key, value := range q.Effective {
		if q.Policy == "" || (q.OperatorPolicy != "" && i >= 0 && !reflect.DeepEqual(p.user[i].Definition[key], value)) {
			operator.Definition[key] = value
		} else {
			user.Definition[key] = value
		}
	}
	return []Policy{user, operator}
}

// RemoveCommand returns the shell command that removes keys from the policy.
func (p Policy) RemoveCommand(vhost string, keys ...string) string {
	kind := "policy"
	if p.Operator {
		kind = "operator_policy"
	}
	rest := maps.Clone(p.Definition)
	maps.DeleteFunc(rest, func(key string, _ any) bool { return slices.Contains(keys, key) })
	definition, err := json.Marshal(rest)
	// ApplyTo is empty if the policy is known only from a queue's statistics.
	if err != nil || len(rest) == 0 || p.ApplyTo == "" {
		return fmt.Sprintf("rabbitmqctl clear_%s -p %s %s", kind, shellword.Quote(vhost), shellword.Quote(p.Name))
	}
	return fmt.Sprintf("rabbitmqctl set_%s -p %s --priority=%d --apply-to %s %s %s %s",
		kind, shellword.Quote(vhost), p.Priority, p.ApplyTo, shellword.Quote(p.Name), shellword.Quote(p.Pattern), shellword.Quote(string(definition)))
}
