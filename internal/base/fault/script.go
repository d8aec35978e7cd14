package fault

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// Script maps each point to the actions to run on its passes.
type Script struct {
	rules map[Point]*rule
}

type rule struct {
	passes  atomic.Int64
	actions []action
}

type kind string

const (
	kindKill  kind = "kill"
	kindStall kind = "stall"
	kindFail  kind = "fail"
)

type action struct {
	kind        kind
	stall       time.Duration
	first, last int64 // inclusive range of passes, counted from 1
}

// Parse reads a comma-separated list of rules. A rule is a point and its colon-separated actions:
// kill, fail or stall=DURATION. The suffix @N, @N-M or @N- limits an action to those passes.
// Without a suffix it runs on every pass:
//
//	engine.decoded=kill@3,redis.settled=fail@1-2:stall=500ms@3
//
// An unknown point, action or number is an error.
func Parse(text string) (*Script, error) {
	s := &Script{rules: map[Point]*rule{}}
	if strings.TrimSpace(text) == "" {
		return s, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		name, actions, _ := strings.Cut(strings.TrimSpace(part), "=")
		p := Point(name)
		if !slices.Contains(Points(), p) {
			return nil, fmt.Errorf("faults: unknown point %q", name)
		}
		r := s.rules[p]
		if r == nil {
			r = &rule{}
			s.rules[p] = r
		}
		for spec := range strings.SplitSeq(actions, ":") {
			a, err := parseAction(spec)
			if err != nil {
				return nil, fmt.Errorf("faults: %s: %w", name, err)
			}
			r.actions = append(r.actions, a)
		}
	}
	return s, nil
}

func parseAction(spec string) (action, error) {
	command, passes, limited := strings.Cut(spec, "@")
	name, value, _ := strings.Cut(command, "=")
	a := action{kind: kind(name), first: 1, last: math.MaxInt64}
	var err error
	switch {
	case a.kind == kindStall:
		a.stall, err = time.ParseDuration(value)
		if err != nil {
			return a, fmt.Errorf("stall needs a duration, as in stall=500ms: %w", err)
		}
	case value != "" || (a.kind != kindKill && a.kind != kindFail):
		return a, fmt.Errorf("unknown action %q: use kill, fail or stall=DURATION", command)
	}
	if !limited {
		return a, nil
	}
	first, last, isRange := strings.Cut(passes, "-")
	a.first, err = strconv.ParseInt(first, 10, 64)
	if err != nil || a.first < 1 {
		return a, fmt.Errorf("invalid pass number %q", passes)
	}
	switch {
	case !isRange:
		a.last = a.first
	case last != "":
		a.last, err = strconv.ParseInt(last, 10, 64)
		if err != nil || a.last < a.first {
			return a, fmt.Errorf("invalid pass range %q", passes)
		}
	}
	return a, nil
}

// pass counts one pass of p and returns its number and its actions.
func (s *Script) pass(p Point) (int64, []action) {
	r := s.rules[p]
	if r == nil {
		return 0, nil
	}
	n := r.passes.Add(1)
	var due []action
	for _, a := range r.actions {
		if a.first <= n && n <= a.last {
			due = append(due, a)
		}
	}
	return n, due
}
