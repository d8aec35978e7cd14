package history

import (
	"math"
	"math/bits"
	"strconv"
	"strings"
	"time"
)

// A histogram has four bins for each doubling from 8 µs to 104 days. Its first bin also holds
// shorter times, and its last bin longer ones.
const (
	// minExponent puts the start of the first bin at 2^13 nanoseconds.
	minExponent = 13
	bins        = 4 * 40
)

// Positions in a tally. They are part of the stored format.
const (
	completed = iota
	discarded
	dead
	retried
	waitSum // nanoseconds
	runSum
	waitBins
	runBins   = waitBins + bins
	tallySize = runBins + bins
)

// tally holds the counts and histograms of some jobs. Tallies merge by addition.
type tally [tallySize]float64

func binOf(d time.Duration) int {
	exponent := bits.Len64(uint64(d)) - 1
	if exponent < minExponent {
		return 0
	}
	return min(4*(exponent-minExponent)+int(d>>(exponent-2)&3), bins-1)
}

// binStart returns the lower bound of a bin in seconds.
func binStart(bin int) float64 {
	if bin == 0 {
		return 0
	}
	return math.Ldexp(1+float64(bin%4)/4, minExponent+bin/4) / 1e9
}

func (t *tally) add(other *tally) {
	for i, n := range other {
		t[i] += n
	}
}

func (t *tally) finished() float64 { return t[completed] + t[discarded] + t[dead] }
func (t *tally) failed() float64   { return t[retried] + t[dead] }
func (t *tally) attempts() float64 { return t.finished() + t[retried] }

// observations counts the times in the histogram that starts at position first.
func (t *tally) observations(first int) (total float64) {
	for _, n := range t[first : first+bins] {
		total += n
	}
	return total
}

// mean returns seconds, or nil for an empty histogram.
func (t *tally) mean(sum, first int) *float64 {
	total := t.observations(first)
	if total == 0 {
		return nil
	}
	return microseconds(t[sum] / 1e9 / total)
}

// quantile interpolates within a bin. It returns seconds, or nil for an empty histogram.
func (t *tally) quantile(first int, q float64) *float64 {
	rank := q * t.observations(first)
	for bin, n := range t[first : first+bins] {
		if n > 0 && rank <= n {
			return microseconds(binStart(bin) + (binStart(bin+1)-binStart(bin))*rank/n)
		}
		rank -= n
	}
	return nil
}

func microseconds(seconds float64) *float64 { return new(math.Round(seconds*1e6) / 1e6) }

// encode lists the numbers that are not zero as "POSITION:NUMBER,". Two joined lists stand for
// their sum.
func (t *tally) encode() string {
	var text []byte
	for i, n := range t {
		if n != 0 {
			text = appendPair(text, i, n)
		}
	}
	return string(text)
}

func appendPair(text []byte, position int, n float64) []byte {
	text = append(strconv.AppendInt(text, int64(position), 10), ':')
	return append(strconv.AppendFloat(text, n, 'f', 0, 64), ',')
}

// addEncoded adds the result of encode.
func (t *tally) addEncoded(text string) {
	eachPair(text, len(t), func(position int, n float64) { t[position] += n })
}

// eachPair visits the pairs of a list. It skips malformed ones and positions from limit on.
func eachPair(text string, limit int, visit func(position int, n float64)) {
	for pair := range strings.SplitSeq(text, ",") {
		left, right, _ := strings.Cut(pair, ":")
		position, ok := parseDigits(left)
		if n, valid := parseDigits(right); ok && valid && position < float64(limit) {
			visit(int(position), n)
		}
	}
}

// parseDigits is several times faster than strconv.ParseFloat, and rejects signs and infinities.
func parseDigits(text string) (n float64, ok bool) {
	const maxDigits = 30
	for i := range len(text) {
		digit := text[i] - '0'
		if digit > 9 {
			return 0, false
		}
		n = 10*n + float64(digit)
	}
	return n, text != "" && len(text) <= maxDigits
}
