package ratelimit

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// claimTime is how long a free token is kept for a claim. It covers a late timer and a slow admission.
const claimTime = 750 * time.Millisecond

// claimingRanks lacks the last rank, for which no job has to give way.
const claimingRanks = "1234"

// claimsSuffix follows the key of a bucket in the key of its claims. take_all.sql has it too.
const claimsSuffix = ":claims"

// claims keep the tokens of a bucket for urgent jobs, on whichever host those wait. A job that gets no token claims
// the next for its rank. Less urgent jobs are refused until a job of that rank has one, or the claims end.
//
// A job that is refused for a claim does not extend the claims, so a job that is gone delays the others only once.
type claims struct {
	// ranks has a digit for each claim, in ascending order; see jobmeta.Rank.
	ranks string
	// ends is in Unix microseconds.
	ends float64
}

// claimsIn reads a row of the buckets' table, which has the digits of the ranks in NextReturn.
func claimsIn(row bucket, found bool) claims {
	if !found {
		return claims{}
	}
	return claims{ranks: strconv.Itoa(int(row.NextReturn)), ends: row.NextStart}
}

func (c *claims) row(key string) bucket {
	digits, _ := strconv.Atoi(c.ranks)
	return bucket{Key: key, NextStart: c.ends, NextReturn: float64(digits), ExpiresAt: time.UnixMicro(int64(c.ends))}
}

// countEligible returns how many of some jobs may take a token.
func (c *claims) countEligible(ranks string, count int) int {
	if c.ranks == "" || ranks == "" {
		return count
	}
	lessUrgent := strings.TrimLeftFunc(ranks, func(rank rune) bool { return rank <= rune(c.ranks[0]) })
	return len(ranks) - len(lessUrgent)
}

// update follows a take. It returns the time until the refused jobs try again.
func (c *claims) update(reply request, interval time.Duration, now float64) time.Duration {
	if c.countEligible(reply.ranks, len(reply.ranks)) > 0 {
		c.ends = now + inMicros(reply.wait+claimTime)
	}
	refused := reply.ranks[reply.granted:]
	served := '0'
	if reply.granted > 0 {
		served = rune(reply.ranks[reply.granted-1])
	}
	claimed := ""
	for _, rank := range claimingRanks {
		stays := rank > served && strings.ContainsRune(c.ranks, rank)
		if stays || strings.ContainsRune(refused, rank) {
			claimed += string(rank)
		}
	}
	c.ranks = claimed
	if reply.wait > 0 || refused == "" || c.countEligible(refused, len(refused)) > 0 {
		return reply.wait
	}
	return time.Duration(math.Ceil(min(inMicros(interval), c.ends-now))) * time.Microsecond
}
