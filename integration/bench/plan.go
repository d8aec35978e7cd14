package main

import (
	"cmp"
	"regexp"
	"slices"
	"time"
)

// Names of this project's contenders.
const (
	bare = "consumer"
	full = "consumer, all on"
)

// row is one measurement done by several contenders on the same work.
type row struct {
	trial
	contenders []string
}

// selected takes the rows and contenders whose names match.
func selected(rows []row, match, who *regexp.Regexp) []row {
	var out []row
	for _, r := range rows {
		r.contenders = slices.DeleteFunc(slices.Clone(r.contenders), func(name string) bool { return !who.MatchString(name) })
		if match.MatchString(r.Row) && len(r.contenders) > 0 {
			out = append(out, r)
		}
	}
	return out
}

// scaled changes the sizes of rows.
func scaled(rows []row, scale float64) []row {
	const (
		fewestJobs  = 64
		shortestRun = time.Second
	)
	for i := range rows {
		rows[i].Jobs = shrink(rows[i].Jobs, fewestJobs, scale)
		rows[i].Over = shrink(rows[i].Over, shortestRun, scale)
	}
	return rows
}

// shrink scales n, but not below least, unless n is.
func shrink[T int | time.Duration](n, least T, scale float64) T {
	return max(T(float64(n)*scale), min(n, least))
}

// target is what a measured value should reach.
type target struct {
	what  string
	row   string
	who   string
	value string
	// If over is set, the value is divided by it.
	over *divisor
	// If above is set, it is subtracted from the value.
	above  *divisor
	atMost bool // smaller is better
	// least is the bound that the value must meet. If it is infinite, only the goal counts.
	least float64
	goal  float64
}

// divisor is the value of the same repetition that a target's value is divided by, or
// compared with.
type divisor struct{ row, who string }

// contender is who a target is about: the bare engine unless it says otherwise.
func (t target) contender() string { return cmp.Or(t.who, bare) }

// met says whether a value reaches a bound.
func (t target) met(value, bound float64) bool {
	if t.atMost {
		return value <= bound
	}
	return value >= bound
}
