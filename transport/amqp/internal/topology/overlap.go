package topology

import (
	"cmp"
	"strings"

	amqp091 "github.com/rabbitmq/amqp091-go"
)

// Overlaps reports whether an exchange can route one message to the queues of both.
func (t Topology) Overlaps(other Topology) bool {
	for _, a := range t.Subscriptions() {
		for _, b := range other.Subscriptions() {
			kind := cmp.Or(t.exchangeType(a.Route.Exchange), other.exchangeType(a.Route.Exchange))
			if a.Route.Exchange == b.Route.Exchange && keysOverlap(kind, a.Route.Key, b.Route.Key) {
				return true
			}
		}
	}
	return false
}

// keysOverlap takes an empty key for that of an exchange which ignores keys.
func keysOverlap(exchangeType, a, b string) bool {
	if exchangeType == amqp091.ExchangeFanout || a == "" || b == "" {
		return true
	}
	first, second := strings.Split(a, "."), strings.Split(b, ".")
	for i := range max(len(first), len(second)) {
		x, y := wordAt(first, i), wordAt(second, i)
		if x == "#" || y == "#" { // The words after it seldom rule out a match.
			return true
		}
		if x != y && x != "*" && y != "*" {
			return false
		}
	}
	return len(first) == len(second)
}

func wordAt(words []string, i int) string {
	if i < len(words) {
		return words[i]
	}
	return ""
}
