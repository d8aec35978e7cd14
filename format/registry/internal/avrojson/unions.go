package avrojson

import (
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/format/registry/internal/plain"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// The JSON of a union is only its value, so two named types with equal fields look the same. This file
// lists the branch that each such union has taken, by the path of its value.

// isAmbiguous reports whether a union has several named types.
func isAmbiguous(union *node) bool {
	named := 0
	for _, branch := range union.children {
		if branch.name != "" {
			named++
		}
	}
	return named > 1
}

// pathStep is a field, a map key or an array index.
type pathStep struct {
	// quoted is the name as JSON, or "" for an index.
	quoted string
	index  int
}

// child converts a value inside a record, array or map.
func (c *converter) child(n *node, depth int, step pathStep) {
	c.path = append(c.path, step)
	c.value(n, depth)
	c.path = c.path[:len(c.path)-1]
}

func (c *converter) noteBranch(branch *node) {
	if branch.name == "" || c.err != nil {
		return
	}
	steps := make([]string, len(c.path))
	for i, step := range c.path {
		steps[i] = strconv.Itoa(step.index)
		if step.quoted != "" {
			steps[i] = rawjson.Unquote([]byte(step.quoted))
		}
	}
	if c.unions == nil {
		c.unions = []byte{'{'}
	}
	c.unions = rawjson.AppendMember(c.unions, strings.Join(steps, "."), rawjson.AppendString(nil, branch.name))
	if len(c.unions) > c.limit {
		c.fail(plain.ErrTooLarge)
	}
}
