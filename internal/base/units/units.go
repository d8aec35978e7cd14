// Package units parses and prints durations and sizes as people write them.
package units

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	durationPart = regexp.MustCompile(`^([0-9]+\.?[0-9]*|\.[0-9]+) *([a-zµμ]+) *`)
	sizePattern  = regexp.MustCompile(`^\+?([0-9][0-9_]*(?:\.[0-9]+)?) *(?:([kmgt])i?)?b?$`)

	errDuration = errors.New("expected a duration such as 500ms, 30s, 5m, 1h or 7d")
	errSize     = errors.New("expected a size such as 4096, 512KiB or 1GiB")
)

// ParseDuration extends time.ParseDuration with days (24 hours), weeks, spelled-out
// units and spaces: "7d", "1h 30m", "5 minutes". Units are lower case, because "1M"
// could mean a month.
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	rest, negative := strings.CutPrefix(strings.TrimSpace(text), "-")
	var total time.Duration
	for first := true; first || rest != ""; first = false {
		part := durationPart.FindStringSubmatch(rest)
		if part == nil {
			return 0, errDuration
		}
		unit, factor := standardUnit(part[2])
		d, err := time.ParseDuration(part[1] + unit)
		if err != nil || d > (math.MaxInt64-total)/factor {
			return 0, errDuration
		}
		total, rest = total+d*factor, rest[len(part[0]):]
	}
	if negative {
		return -total, nil
	}
	return total, nil
}

// standardUnit expresses a unit as a multiple of one that package time knows.
func standardUnit(unit string) (string, time.Duration) {
	switch unit {
	case "sec", "secs", "second", "seconds":
		return "s", 1
	case "min", "mins", "minute", "minutes":
		return "m", 1
	case "hr", "hrs", "hour", "hours":
		return "h", 1
	case "d", "day", "days":
		return "h", 24
	case "w", "week", "weeks":
		return "h", 7 * 24
	}
	return unit, 1
}

// FormatDuration prints 5m rather than 5m0s.
func FormatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// ParseSize reads a number of bytes. As in Docker Compose, every unit is a power of
// 1024 and case does not matter: 512m, 512MB, 512Mi and 512MiB are equal.
func ParseSize(text string) (int, error) {
	if n, err := strconv.Atoi(text); err == nil && n >= 0 {
		return n, nil
	}
	match := sizePattern.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text)))
	if match == nil {
		return 0, errSize
	}
	n, err := strconv.ParseFloat(strings.ReplaceAll(match[1], "_", ""), 64)
	if unit := match[2]; unit != "" {
		n = math.Floor(math.Ldexp(n, 10*(1+strings.Index("kmgt", unit))))
	}
	if err != nil || n >= math.MaxInt || n != math.Floor(n) {
		return 0, errSize
	}
	return int(n), nil
}

// MaxDuration keeps sums and products of durations far from overflow.
const MaxDuration = 10 * 365 * 24 * time.Hour
