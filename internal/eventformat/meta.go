package eventformat

import (
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// metaBuilder collects the members of a job's meta as JSON. Each call of core.Meta.Set copies all members, which would
// take minutes for a message with very many headers.
type metaBuilder struct{ members map[string][]byte }

func (b *metaBuilder) set(name string, value []byte) {
	if b.members == nil {
		b.members = map[string][]byte{}
	}
	b.members[name] = value
}

func (b *metaBuilder) has(name string) bool { return b.members[name] != nil }

// setKey leaves out a binary key, which still orders the job; see core.Job.OrderingKey.
func (b *metaBuilder) setKey(key string) {
	if key != "" && utf8.ValidString(key) {
		b.set(keyMember, rawjson.AppendString(nil, key))
	}
}

func (b *metaBuilder) build() (core.Meta, error) {
	if b.members == nil {
		return core.Meta{}, nil
	}
	envelope := append(make([]byte, 0, 512), `{"jobType":"-","createdAt":0,"meta":{`...)
	for _, name := range slices.Sorted(maps.Keys(b.members)) {
		envelope = rawjson.AppendMember(envelope, name, b.members[name])
	}
	job, err := core.Decode(append(envelope, "}}"...))
	if err != nil {
		return core.Meta{}, err
	}
	return job.Meta, nil
}
