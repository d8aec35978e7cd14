package secret

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
)

// denialGap is the time without a denial after which the next one starts a new backoff. It exceeds the
// interval of the periodic checks.
const denialGap = 2 * time.Minute

// replacementPauses is for a source that has a new token each time, beside a permission that stays missing.
var replacementPauses = backoff.Policy{First: time.Second, Limit: 10 * time.Minute}

// Login is what a connection presents to its server.
type Login struct{ User, Password string }

// Rotation replaces the connections to a server whose login has ended. Most servers keep the session of a
// revoked user open, and only deny its calls. It is safe for concurrent use, and a nil Rotation does nothing.
type Rotation struct {
	ask     func(context.Context) (Login, error)
	replace func()

	mu sync.Mutex
	// oldest is the first login since the latest replacement, or nil.
	oldest *Login
	// isMixed means that other logins have followed it.
	isMixed  bool
	isAsking bool
	// replacements counts those since the denials began.
	replacements                  int
	deniedAt, askedAt, replacedAt time.Time
}

// NewRotation takes a function that reads the login of a new connection, and one that closes the open connections.
func NewRotation(ask func(context.Context) (Login, error), replace func()) *Rotation {
	return &Rotation{ask: ask, replace: replace}
}

// Use notes the login of a new connection.
func (r *Rotation) Use(login Login) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.oldest == nil {
		r.oldest = &login
	}
	r.isMixed = r.isMixed || login != *r.oldest
}

// NoteDenial asks for the login again, at most once a second, and replaces the connections if any has another.
// It waits for the source as a new connection does.
func (r *Rotation) NoteDenial(ctx context.Context) {
	if r == nil || !r.beginAsking() {
		return
	}
	latest, err := r.ask(ctx)
	if r.endAsking(latest, err) {
		r.replace()
	}
}

func (r *Rotation) beginAsking() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Sub(r.deniedAt) > denialGap {
		r.replacements = 0
	}
	r.deniedAt = now
	if r.oldest == nil || r.isAsking || now.Sub(r.askedAt) < retryPause {
		return false
	}
	r.isAsking = true
	r.askedAt = now
	return true
}

func (r *Rotation) endAsking(latest Login, err error) (mustReplace bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isAsking = false
	hasChanged := r.isMixed || latest != *r.oldest
	isResting := r.replacements > 0 && time.Since(r.replacedAt) < replacementPauses.Step(r.replacements)
	hasSameUser := latest.User == r.oldest.User
	if err != nil || !hasChanged || (isResting && hasSameUser) {
		return false
	}
	r.oldest = nil
	r.isMixed = false
	r.replacements++
	r.replacedAt = time.Now()
	return true
}
