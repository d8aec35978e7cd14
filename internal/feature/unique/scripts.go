package unique

import (
	"context"
	"embed"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// watchKey starts the keys that lua/watch.lua describes.
const watchKey = "{unique}"

// separator joins the owner, the key and the job id. It is not UTF-8, so the first two lack it.
const separator = "\xff"

// maxChanges keeps one script short.
const maxChanges = 250

//go:embed lua/*.lua
var sources embed.FS

var (
	watchScript     = state.LoadScript(sources, "watch")
	processesScript = state.LoadScript(sources, "processes")
	overdueScript   = state.LoadScript(sources, "overdue")
)

// scripts is the store on Redis.
type scripts struct{ *state.Store }

func (s scripts) apply(ctx context.Context, process string, changes []change) error {
	var freed []state.Claim
	for part := range slices.Chunk(changes, maxChanges) {
		args := append(make([]string, 0, 1+3*len(part)), process)
		for _, c := range part {
			member := c.claim.Owner + separator + c.claim.Key + separator + c.claim.JobID
			args = append(args, string(c.kind), member, micros(c.delay))
			if c.freed {
				freed = append(freed, c.claim)
			}
		}
		if _, err := s.Run(ctx, watchScript, state.Call{Key: watchKey, Keys: []string{":due:" + process}, Args: args}); err != nil {
			return err
		}
	}
	return s.Finish(ctx, freed...)
}

func (s scripts) processes(ctx context.Context) ([]string, error) {
	return s.Run(ctx, processesScript, state.Call{Key: watchKey})
}

func (s scripts) overdue(ctx context.Context, process string, age time.Duration, limit int) (claims []state.Claim, err error) {
	members, err := s.Run(ctx, overdueScript, state.Call{Key: watchKey + ":due:" + process, Args: []string{micros(age), strconv.Itoa(limit)}})
	for _, member := range members {
		owner, rest, _ := strings.Cut(member, separator)
		key, jobID, _ := strings.Cut(rest, separator)
		claims = append(claims, state.Claim{Key: key, Owner: owner, JobID: jobID, Owned: true})
	}
	return claims, err
}

func micros(d time.Duration) string { return strconv.FormatInt(max(d, 0).Microseconds(), 10) }
