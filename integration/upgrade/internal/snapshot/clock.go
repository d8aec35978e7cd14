package snapshot

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// clock moves every stored time by the age of a snapshot. Without that, the delays, leases, keys and records
// of a snapshot would expire some time after its recording, and its test would start to fail.
//
// It knows no layouts, because those differ between releases. It takes any value for a time that has one of the
// encodings below and lies near the recording. That leaves out counters, and constants such as the zero time.
// No value changes its length before the year 2085, so the length prefixes of binary values stay right.
//
// Three kinds of values do not follow:
//   - The date in a job's id. Nothing reads it, and keys contain hashes of ids.
//   - Hashes of times, except in the keys of checkpoints. A tracked job that was replayed, or a tick that still waits,
//     has such a hash in its record, so a snapshot should have neither.
//   - The alignment of the history's rows on PostgreSQL to whole minutes and hours.
type clock struct {
	recorded time.Time
	// age has whole seconds, so that the copies of a time in different units still agree.
	age time.Duration
}

const (
	day = 24 * time.Hour
	// A stored time lies in this span around the recording. The longest lifetime, that of an address, is 400 days.
	longestPast   = 60 * day
	longestFuture = 800 * day
	// filedDays is how far PostgreSQL's keyed queues move the due time of a filed job into the past.
	filedDays = 365_000
	// heldDays is how long the key of a held job rests.
	heldDays = 36_500
)

func newClock(recorded, now time.Time) clock {
	return clock{recorded: recorded, age: now.Sub(recorded).Truncate(time.Second)}
}

var (
	// date is RFC 3339, PostgreSQL's form of it, or the tick in the id of a scheduled job. A fraction and a zone stay as they are.
	date        = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d|\d{8}T\d{6}`)
	dateLayouts = []string{"2006-01-02T15:04:05", time.DateTime, "20060102T150405"}
	// number has the exponent with which Lua and PostgreSQL print floats, or else the whole word around the digits.
	number = regexp.MustCompile(`\d\.\d+e\+\d\d|\w*\d{10}\w*`)
	digits = regexp.MustCompile(`\d+`)
	// staleRevision is the base 36 part in the name of a stale message: KEY, a separator, REVISION:TAG. PostgreSQL has it in quotes.
	staleRevision = regexp.MustCompile(`[0-9a-z]{10}:-?[0-9a-z]+"?$`)
	// turnScore orders the keys of a Redis queue. It is priority * levelSpan + a time in 100 µs, or restingBase + a time in ms.
	turnScore = regexp.MustCompile(`^[1-9]\d{13,15}$`)
	// historyKey ends in the seconds of a step, and the number of such steps since 1970.
	historyKey = regexp.MustCompile(`^(.*:history:\{.*\}):(\d+):(\d+)$`)
	// embeddedBytes is a JSON string in base64, as a request has for the envelope of each workflow step.
	embeddedBytes = regexp.MustCompile(`"[A-Za-z0-9+/]{64,}=*"`)
	// unitsByDigits has the unit of a Unix time by its length.
	unitsByDigits = map[int]time.Duration{10: time.Second, 13: time.Millisecond, 16: time.Microsecond, 19: time.Nanosecond}
)

// moveAll changes the lines in place.
func (c clock) moveAll(lines []Line) {
	rewrite(lines, strings.NewReplacer(c.checkpointRenames(lines)...).Replace)
	rewrite(lines, c.move)
}

// move returns a field with all its times moved.
func (c clock) move(field string) string {
	field = date.ReplaceAllStringFunc(field, c.moveDate)
	field = number.ReplaceAllStringFunc(field, c.moveNumbers)
	field = staleRevision.ReplaceAllStringFunc(field, c.moveStaleRevision)
	field = turnScore.ReplaceAllStringFunc(field, c.moveTurnScore)
	field = historyKey.ReplaceAllStringFunc(field, c.moveHistoryKey)
	field = embeddedBytes.ReplaceAllStringFunc(field, c.moveEmbedded)
	field = editCommitMetadata(field, c.moveRetryTimes)
	return c.moveRecordTimes(field)
}

func (c clock) isNear(at time.Time) bool {
	for _, days := range []int{0, -filedDays, heldDays} {
		base := c.recorded.AddDate(0, 0, days)
		if at.After(base.Add(-longestPast)) && at.Before(base.Add(longestFuture)) {
			return true
		}
	}
	return false
}

// moveUnix returns a number unchanged unless it is a time in the unit.
func (c clock) moveUnix(value int64, unit time.Duration) int64 {
	perSecond := int64(time.Second / unit)
	if !c.isNear(time.Unix(value/perSecond, 0)) {
		return value
	}
	return value + int64(c.age/unit)
}

func (c clock) moveDate(text string) string {
	for _, layout := range dateLayouts {
		at, err := time.Parse(layout, text)
		if err == nil && c.isNear(at) {
			return at.Add(c.age).Format(layout)
		}
	}
	return text
}

// moveNumbers takes a match of number.
func (c clock) moveNumbers(word string) string {
	if strings.Contains(word, "e+") {
		return c.moveFloat(word)
	}
	return digits.ReplaceAllStringFunc(word, func(text string) string {
		unit, hasUnit := unitsByDigits[len(text)]
		// Ten digits within a word are part of a hash. Longer numbers are too rare there to matter.
		isInHash := unit == time.Second && text != word
		value, err := strconv.ParseInt(text, 10, 64)
		if !hasUnit || isInHash || err != nil {
			return text
		}
		moved := c.moveUnix(value, unit)
		if moved == value {
			return text // It may have leading zeros.
		}
		return strconv.FormatInt(moved, 10)
	})
}

func (c clock) moveFloat(text string) string {
	value, _ := strconv.ParseFloat(text, 64) // The pattern has checked the syntax.
	whole := int64(value)
	unit, hasUnit := unitsByDigits[len(strconv.FormatInt(whole, 10))]
	if !hasUnit {
		return text
	}
	distance := c.moveUnix(whole, unit) - whole
	return strconv.FormatFloat(value+float64(distance), 'e', -1, 64)
}

func (c clock) moveStaleRevision(text string) string {
	revision, tag, _ := strings.Cut(text, ":")
	micros, _ := strconv.ParseInt(revision, 36, 64) // The pattern has checked the syntax.
	moved := c.moveUnix(micros, time.Microsecond)
	if moved == micros {
		return text
	}
	return strconv.FormatInt(moved, 36) + ":" + tag
}

func (c clock) moveTurnScore(text string) string {
	const levelSpan, restingBase = 1e14, 5e15
	score, _ := strconv.ParseInt(text, 10, 64) // The pattern has checked the syntax.
	if score >= restingBase {
		return strconv.FormatInt(restingBase+c.moveUnix(score-restingBase, time.Millisecond), 10)
	}
	// Larger numbers are microseconds, which have been moved already.
	if score >= 10*levelSpan {
		return text
	}
	ticks := score % levelSpan
	return strconv.FormatInt(score-ticks+c.moveUnix(ticks, 100*time.Microsecond), 10)
}

func (c clock) moveHistoryKey(key string) string {
	parts := historyKey.FindStringSubmatch(key)
	seconds, _ := strconv.ParseInt(parts[2], 10, 64) // The pattern has checked the syntax.
	steps, _ := strconv.ParseInt(parts[3], 10, 64)
	return fmt.Sprintf("%s:%d:%d", parts[1], seconds, c.moveUnix(steps*seconds, time.Second)/seconds)
}

func (c clock) moveEmbedded(quoted string) string {
	data, err := base64.StdEncoding.DecodeString(strings.Trim(quoted, `"`))
	if err != nil || !utf8.Valid(data) {
		return quoted
	}
	moved := c.move(string(data))
	return `"` + base64.StdEncoding.EncodeToString([]byte(moved)) + `"`
}

// moveRecordTimes moves the times and revisions of tracking's binary values, which are microseconds as signed varints.
// Text never matches, because the last byte of such a varint is a control character.
func (c clock) moveRecordTimes(field string) string {
	const size = 8
	data := []byte(field)
	for i := 0; i+size <= len(data); i++ {
		micros, length := binary.Varint(data[i : i+size])
		if length != size {
			continue
		}
		moved := c.moveUnix(micros, time.Microsecond)
		if moved != micros {
			binary.PutVarint(data[i:], moved)
		}
	}
	return string(data)
}

// moveRetryTimes moves the due times in Kafka's commit metadata, which are milliseconds as unsigned varints.
func (c clock) moveRetryTimes(metadata []byte) {
	const size = 6
	for i := metadataIDsSize; i+size <= len(metadata); i++ {
		millis, length := binary.Uvarint(metadata[i : i+size])
		moved := uint64(c.moveUnix(int64(millis), time.Millisecond))
		if length == size && moved != millis {
			binary.PutUvarint(metadata[i:], moved)
		}
	}
}
