// Package script holds the driver's Lua scripts and the encoding of their arguments and
// replies. A script gets every key through KEYS, and all keys of a call share a hash slot.
package script

import (
	"context"
	"embed"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/deadletter"
)

//go:embed *.lua
var files embed.FS

// The header of each file documents its arguments. Run sends EVALSHA, and falls back to
// EVAL if a restart, failover or flush has emptied the script cache.
var (
	Register  = goredis.NewScript(Source("register"))
	Renew     = goredis.NewScript(Source("renew"))
	Place     = goredis.NewScript(Source("place"))
	Claim     = goredis.NewScript(Source("claim"))
	GiveWay   = goredis.NewScript(Source("give_way"))
	Settle    = goredis.NewScript(Source("settle"))
	Promote   = goredis.NewScript(Source("promote"))
	Recover   = goredis.NewScript(Source("recover"))
	Schedule  = goredis.NewScript(Source("schedule"))
	StoreDead = goredis.NewScript(Source("store_dead"))
	ReadPage  = goredis.NewScript(Source("read_page"))

	MergeList     = goredis.NewScript(Source("merge_list"))
	PromoteShared = goredis.NewScript(Source("promote_shared"))
	Rescore       = goredis.NewScript(Source("rescore"))

	// These scripts are for keyed queues.
	PublishKeys   = goredis.NewScript(Source("keys", "keys_publish"))
	IntakeKeys    = goredis.NewScript(Source("keys", "keys_intake"))
	ClaimKeys     = goredis.NewScript(Source("keys", "keys_claim"))
	SettleKeys    = goredis.NewScript(Source("keys", "settle"))
	RecoverKeys   = goredis.NewScript(Source("keys", "recover"))
	ReconcileKeys = goredis.NewScript(Source("keys", "keys_reconcile"))
	ResumeKeys    = goredis.NewScript(Source("keys", "keys_resume"))
	UnfileKeys    = goredis.NewScript(Source("keys", "keys_unfile"))
	PeekKeys      = goredis.NewScript(Source("keys", "keys_peek"))
	RewriteFirst  = goredis.NewScript(Source("keys", "keys_rewrite"))
	CountKeys     = goredis.NewScript(Source("keys", "keys_count"))

	// These scripts erase single messages.
	EraseListed = goredis.NewScript(Source("erase_listed"))
	EraseFiled  = goredis.NewScript(Source("keys", "keys_gaps", "keys_erase"))
	CloseGaps   = goredis.NewScript(Source("keys", "keys_gaps", "keys_close_gaps"))

	RenewLock   = goredis.NewScript(Source("renew_lock"))
	ReleaseLock = goredis.NewScript(Source("release_lock"))

	// This script frees memory, so it may run above maxmemory. Flags need Redis 7.
	removeDead        = goredis.NewScript("#!lua flags=allow-oom\n" + Source("remove_dead"))
	removeDeadNoFlags = goredis.NewScript(Source("remove_dead"))
)

// Limits of one call. Lua's unpack has a size limit, and a running script blocks the server.
const (
	MaxBatch      = 500
	MaxBatchBytes = 8 << 20
)

// Source joins lib.lua and the named files.
func Source(names ...string) (joined string) {
	for _, name := range append([]string{"lib"}, names...) {
		text, err := files.ReadFile(name + ".lua")
		if err != nil {
			panic(err)
		}
		joined += string(text)
	}
	return joined
}

// Preload caches a worker's scripts, so that compiling them delays no job. A failure is
// harmless because of the fallback to EVAL.
func Preload(ctx context.Context, c goredis.Scripter) {
	for _, s := range []*goredis.Script{Renew, Claim, Settle, Promote, Recover} {
		if s.Load(ctx, c).Err() != nil {
			return
		}
	}
}

// RemoveDead runs remove_dead.lua in the form that the server can compile.
func RemoveDead(ctx context.Context, c goredis.Scripter, keys []string, args ...any) (string, error) {
	codes, err := removeDead.Run(ctx, c, keys, args...).Text()
	if goredis.HasErrorPrefix(err, "Error compiling script") {
		return removeDeadNoFlags.Run(ctx, c, keys, args...).Text()
	}
	return codes, err
}

// Micros converts a delay to microseconds. It rounds up, so that no job runs early.
func Micros(d time.Duration) int64 {
	return int64(d/time.Microsecond) + int64(min(d%time.Microsecond, 1))
}

// Result codes of one item. Any other code means that a command failed.
const (
	OK       = '1'
	NotFound = '0'
	DeadFull = 'F'
)

// Reply is the result of Settle and StoreDead.
type Reply struct {
	// Codes has one result code for each item.
	Codes string
	// Error is the message of the last command that failed.
	Error   string
	Dropped []string // job ids of the dead letters that on_full: drop_oldest removed
}

// ParseReply decodes the array that those scripts return.
func ParseReply(list []any) (r Reply) {
	r.Codes, _ = list[0].(string)
	r.Error, _ = list[1].(string)
	for _, dropped := range list[2:] {
		record, _ := dropped.(string)
		r.Dropped = append(r.Dropped, deadletter.Read([]byte(record)).ID)
	}
	return r
}
