package units

import (
	"strconv"
	"strings"
	"time"
)

// ParseTime reads an age such as 1h or 7d, a date, a date with a time, or Unix seconds. A time without a
// zone is UTC.
func ParseTime(text string, now time.Time) (at time.Time, ok bool) {
	if age, err := ParseDuration(text); err == nil && age >= 0 {
		return now.Add(-age), true
	}
	const unixDigits = 10 // shorter numbers are more likely an age without its unit
	if seconds, err := strconv.ParseUint(text, 10, 63); err == nil && len(text) == unixDigits {
		return time.Unix(int64(seconds), 0), true
	}
	stamp := strings.Replace(strings.ToUpper(text), " ", "T", 1)
	for _, clock := range []string{"", "T15:04", "T15:04:05"} {
		for _, zone := range []string{"", "Z07:00", "Z0700", " Z07:00", " Z0700", " UTC"} {
			if at, err := time.Parse(time.DateOnly+clock+zone, stamp); err == nil {
				return at, true
			}
		}
	}
	return time.Time{}, false
}
