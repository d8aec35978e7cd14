package snapshot

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
)

// trackedEnvelope finds the id, type, payload and revision of a job that has neither a publishId nor a replay.
var trackedEnvelope = regexp.MustCompile(`"jobId":"([^"]+)","jobType":"([^"]+)","payload":(\{.*?\}),"meta":\{[^{}]*"trackingRev":(\d+)`)

// checkpointRenames returns pairs of old and new hashes. The key of a checkpoint in the state store hashes the
// revision of its job, which is a time. The key is stored data, so this file repeats the product's formula.
func (c clock) checkpointRenames(lines []Line) (pairs []string) {
	for _, field := range slices.Concat(lines...) {
		for _, match := range trackedEnvelope.FindAllStringSubmatch(field, -1) {
			id, jobType, payload, revision := match[1], match[2], match[3], match[4]
			hashWith := func(revision string) string {
				sum := sha256.Sum256(fmt.Appendf(nil, `%q %q 0 %q "" %s`, id, jobType, revision, payload))
				return hex.EncodeToString(sum[:16])
			}
			pairs = append(pairs, hashWith(revision), hashWith(c.move(revision)))
		}
	}
	return pairs
}
