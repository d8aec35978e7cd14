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
//
// Only Celery's tasks get the paths. They have their own ids, while the id of another message may be
// derived from its properties, and must be the same in every release.
func timeHeaders(headers []core.Header) (paths [][]any) {
	has := func(name string) bool {
		return slices.ContainsFunc(headers, func(h core.Header) bool { return h.Name == name })
	}
	if !has("task") || !has("id") {
		return nil
	}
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
