package main

import (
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
