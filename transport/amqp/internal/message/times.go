package message

import (
	"maps"
	"slices"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
)

// timeHeaders returns the path of each timestamp in the producer's headers, as names and indexes.
// An envelope has timestamps as text, so a handler could not otherwise restore their type.
func timeHeaders(headers []core.Header) (paths [][]any) {
	for _, h := range headers {
		if !h.ByBroker {
			paths = append(paths, timePaths(h.Name, h.Value)...)
		}
	}
	return paths
}

func timePaths[Step string | int](step Step, value any) (paths [][]any) {
	switch v := value.(type) {
	case time.Time:
		return [][]any{{step}}
	case amqp091.Table:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			paths = append(paths, timePaths(name, v[name])...)
		}
	case []any:
		for i, item := range v {
			paths = append(paths, timePaths(i, item)...)
		}
	}
	for i, path := range paths {
		paths[i] = append([]any{step}, path...)
	}
	return paths
}
