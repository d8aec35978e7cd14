package rest

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/ops/status"
)

// shape returns the part of a JSON value that a token may see, or nil to leave the value out.
type shape func(view *supportView, value []byte) []byte

// parts has the shapes of an object's members.
type parts map[string]shape

// otherMembers is the name in parts for the members that are not declared. The default is hidden.
const otherMembers = "*"

const emptyText = `""`

// aliasKey is random, so that nobody can test a guess against an alias.
var aliasKey = []byte(rand.Text())

// scalar does not pass an object, whose members nobody has declared.
var scalar = eachOf(func(_ *supportView, value []byte) []byte {
	if value[0] == '{' || value[0] == '[' {
		return nil
	}
	return value
})

func nothing(*supportView, []byte) []byte { return nil }

// hidden shows only that there is a text.
func hidden(_ *supportView, value []byte) []byte {
	switch {
	case string(value) == emptyText:
		return value
	case value[0] == '"':
		return []byte(`"(hidden)"`)
	}
	return nil
}

// alias is hidden for the texts that tell the rows of a table apart.
func alias(_ *supportView, value []byte) []byte {
	if string(value) == emptyText {
		return value
	}
	mac := hmac.New(sha256.New, aliasKey)
	mac.Write(value)
	return fmt.Appendf(nil, `"(hidden %x)"`, mac.Sum(nil)[:4])
}

func oneOf(texts ...string) shape {
	return func(view *supportView, value []byte) []byte {
		if slices.Contains(texts, rawjson.Text(value)) {
			return value
		}
		return hidden(view, value)
	}
}

// eachOf applies a shape to the elements of an array, or to any other value but null.
func eachOf(element shape) shape {
	return func(view *supportView, value []byte) []byte {
		if rawjson.IsNull(value) {
			return value
		}
		if value[0] != '[' {
			return element(view, value)
		}
		var all [][]byte
		for item := range rawjson.Elements(value) {
			visible := element(view, item)
			if visible != nil {
				all = append(all, visible)
			}
		}
		return fmt.Appendf(nil, "[%s]", bytes.Join(all, []byte(",")))
	}
}

// object describes an object, or an array of them. scalars names the members that pass as they are.
func object(scalars string, others parts) shape {
	declared := parts{otherMembers: hidden}
	for name := range strings.FieldsSeq(scalars) {
		declared[name] = scalar
	}
	maps.Copy(declared, others)
	return eachOf(func(view *supportView, value []byte) []byte {
		out := []byte("{")
		for name, member := range rawjson.Members(value) {
			part, isDeclared := declared[name]
			if !isDeclared {
				part = declared[otherMembers]
			}
			visible := part(view, member)
			if visible != nil {
				out = rawjson.AppendMember(out, name, visible)
			}
		}
		return append(out, '}')
	})
}

// withoutDetails replaces the texts of problems or incidents before it applies a shape.
func withoutDetails(then shape) shape {
	return eachOf(func(view *supportView, value []byte) []byte {
		var incident status.Incident
		_ = json.Unmarshal(value, &incident) // It was encoded from this type, or from its Problem.
		incident.Problem = status.WithoutDetails(incident.Problem)
		var plain any = incident
		if incident.Problems == nil {
			plain = incident.Problem
		}
		encoded, _ := json.Marshal(plain)
		return then(view, encoded)
	})
}

func shownPayload(view *supportView, value []byte) []byte { return project(value, view.payloadPaths) }

func shownMeta(view *supportView, value []byte) []byte { return project(value, view.metaPaths) }

// project returns an object with the values at some paths. An array on the way becomes an object too, whose
// members are named by their indexes.
func project(value []byte, paths [][]string) []byte {
	below := map[string][][]string{}
	for _, path := range paths {
		if len(path) == 0 {
			return value
		}
		if rawjson.At(value, path...) != nil {
			below[path[0]] = append(below[path[0]], path[1:])
		}
	}
	out := []byte("{")
	for _, name := range slices.Sorted(maps.Keys(below)) {
		out = rawjson.AppendMember(out, name, project(rawjson.At(value, name), below[name]))
	}
	return append(out, '}')
}
