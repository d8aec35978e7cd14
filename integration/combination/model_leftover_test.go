package combination

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// noKeyIsLeft checks the state store after all jobs have ended.
func (m model) noKeyIsLeft() {
	left := maps.Clone(m.keys)
	for _, p := range slices.Concat(m.publishes, m.stepPublishes) {
		if p.Saves && len(p.runs) > 0 {
			before := len(left)
			maps.DeleteFunc(left, func(key, value string) bool { return strings.HasPrefix(key, "checkpoint:") && p.hasSaved(value) })
			m.expectUnless(firstExcuse(m.versionsOf(p), m.mayLeaveCheckpoint), p, len(left) == before, "%s has left its checkpoint", p)
		}
		key := p.uniqueScope()
		if p.untilFinishedKey != "" && p == m.ownerOf(key, len(m.events)) {
			_, isLeft := left[key]
			delete(left, key)
			m.expectUnless(cmp.Or(m.mayLeaveKey(p), m.mayLeaveEarlierKey(p)), p, !isLeft, "%s did not free its key", p)
		}
	}
	for key, value := range left {
		if !m.belongsToNoJob(key) {
			isExpected := !strings.HasPrefix(value, "L") && m.outlastsItsJob(key)
			reason := cmp.Or(m.mayForgetRelease(key, len(m.events)), m.mayRestoreLease(key), m.mayEndWithoutIdempotency(key))
			m.expectUnless(reason, key, isExpected, "key %s is left with value %s", key, value)
		}
	}
}

// hasSaved reports whether a printed value of the store has a checkpoint of p. Each store prints bytes in its own way.
func (p *publish) hasSaved(value string) bool {
	mark := fmt.Appendf(nil, `"Owner":%q`, p.owner())
	forms := []string{string(mark), hex.EncodeToString(mark), strings.Trim(fmt.Sprint(mark), "[]")}
	return slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(value, form) })
}

// belongsToNoJob reports whether a key holds up no job, and expires by itself.
func (m model) belongsToNoJob(key string) bool {
	features := []string{
		"addresses", "processes", "jobtypes", "reconcile", "upkeep", "missing", "moving", "fleet", "history", "samples", "breaker",
		"crashes", "waiting", "removed", "key_limits", "outcomes", "notify", "notify_hidden", "{workflows}:withdrawn",
	}
	if m.variant != outside { // see readLastKeys
		features = append(features, "{workflows}", "{unique}")
	}
	return slices.ContainsFunc(features, func(feature string) bool { return strings.HasPrefix(key+":", feature+":") })
}

// outlastsItsJob reports whether a key is meant to stay for a fixed time.
func (m model) outlastsItsJob(key string) bool {
	feature, _, _ := strings.Cut(key, ":")
	switch feature {
	case "unique":
		return m.mayOwnKey(m.ownerOf(key, len(m.events)), len(m.events))
	case "idempotency":
		return m.succeeded(key, time.Now()) || m.noticeSucceeded(key)
	}
	return feature == "debounce"
}
