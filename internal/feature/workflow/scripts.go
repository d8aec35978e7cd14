package workflow

import (
	"context"
	"embed"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// storeKey starts all keys. One hash tag lets a script change a workflow and its indexes together.
const storeKey = "{workflows}"

// maxKnownKeys bounds the keys of processes that every call declares.
const maxKnownKeys = 16

//go:embed lua/*.lua
var sources embed.FS

// changeScripts are the scripts that work within a budget. Tests give them a smaller one.
type changeScripts struct{ add, admit, events, renew, advance, control, signal, take, maintain, reconcile *state.Script }

func loadChangeScripts(load func(name string) *state.Script) *changeScripts {
	return &changeScripts{
		add: load("add"), admit: load("admit"), events: load("events"), renew: load("renew"), advance: load("advance"),
		control: load("control"), signal: load("signal"), take: load("take"), maintain: load("maintain"), reconcile: load("reconcile"),
	}
}

func loadScript(name string) *state.Script { return state.LoadScript(sources, name) }

var (
	defaultScripts    = loadChangeScripts(loadScript)
	confirmScript     = loadScript("confirm")
	pollScript        = loadScript("poll")
	unpublishedScript = loadScript("unpublished")
	reportScript      = loadScript("report")
)

// scripts is the store on Redis.
type scripts struct {
	*state.Store
	lua *changeScripts
	// known has the keys of processes that recent calls have needed. A caller cannot tell which
	// steps a call will release, and declaring those keys saves the script from asking for them.
	known atomic.Pointer[[]string]
}

func newScripts(shared *state.Store) *scripts {
	s := &scripts{Store: shared, lua: defaultScripts}
	s.known.Store(new([]string))
	return s
}

func (s *scripts) quiet() store { return newScripts(s.Quiet()) }

func runKey(run string) string { return ":run:" + run }

// unpublishedKey names the sorted set of the unpublished steps of a process.
func unpublishedKey(process string) string { return ":outbox:" + process }

// runKeys returns the distinct keys of the runs of items.
func runKeys[T any](items []T, run func(T) string) (keys []string) {
	last := ""
	for _, item := range items {
		if next := run(item); next != last {
			keys, last = append(keys, runKey(next)), next
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func keysOfRuns(runs []string) []string { return runKeys(runs, func(run string) string { return run }) }

func (s *scripts) change(ctx context.Context, script *state.Script, keys []string, args ...string) (effects, error) {
	began, known := time.Now(), *s.known.Load()
	replies, added, err := s.RunDeclaring(ctx, script, state.Call{Key: storeKey, Keys: append(keys, known...), Args: args})
	added = slices.DeleteFunc(added, func(key string) bool { return strings.HasPrefix(key, runKey("")) })
	if len(added) > 0 {
		known = append(added, known...)
		known = known[:min(len(known), maxKnownKeys)]
		s.known.Store(&known)
	}
	e := parseEffects(replies)
	e.began = began
	return e, err
}

// parseEffects reads groups of four strings, each starting with its kind.
func parseEffects(replies []string) (e effects) {
	var last *released // some kinds describe the step before them
	for r := range slices.Chunk(replies, 4) {
		kind := r[0]
		switch kind {
		case "step":
			if e.released == nil {
				e.released = map[string][]released{}
			}
			steps := append(e.released[r[2]], released{jobRef: parseEntry(r[1]), job: r[3]})
			e.released[r[2]], last = steps, &steps[len(steps)-1]
		case "conditional":
			last.conditional = true
		case "resent":
			last.resent = &queuedJob{attempt: number(r[1]), delay: time.Duration(number(r[2])) * time.Microsecond}
			last.lost = r[3] != ""
		case "early":
			e.early = new(last.jobRef)
		case "withdrawn":
			e.withdrawn = append(e.withdrawn, parseEntry(r[1]))
		case "more":
			e.more = append(e.more, r[1])
		case "refused":
			e.refusals = append(e.refusals, refusal{why: refusalKind(r[1]), position: number(r[2]), ended: parseAttempt(r[3])})
		case "base":
			e.base = number(r[1])
		case "reassigned":
			e.reassigned++
		case "deleting":
			e.deleting = append(e.deleting, r[1])
		case "auditing": // the round of reconciliation goes on
			e.reconciling = true
		default:
			e.notices = append(e.notices, notice{kind: noticeKind(kind), workflowID: r[1], detail: r[2]})
		}
	}
	return e
}

func flag(set bool, text string) string {
	if set {
		return text
	}
	return ""
}

func (s *scripts) add(ctx context.Context, a addition) (effects, error) {
	keys := []string{runKey(a.run)}
	args := append(make([]string, 0, 10+6*len(a.steps)), a.run, strconv.Itoa(a.parent), strconv.Itoa(a.maxSteps), strconv.Itoa(a.formatVersion()))
	if sub := a.submission; sub == nil {
		args = append(args, make([]string, 6)...)
	} else {
		encoded, _ := json.Marshal(sub.info) // strings always encode
		args = append(args, sub.id, string(encoded), micros(sub.timeout), micros(sub.retention), strconv.Itoa(sub.stored), flag(sub.isLast, "1"))
		for _, process := range sub.processes {
			keys = append(keys, unpublishedKey(process))
		}
	}
	for _, step := range a.steps {
		args = append(args, step.name, formatPlan(step.plan), step.job, string(formatRanges(step.storedNeeds)), string(formatRanges(step.newNeeds)))
		args = append(args, flag(step.hasFallback, "1"))
	}
	return s.change(ctx, s.lua.add, keys, args...)
}

func (j jobRef) appendTo(args []string) []string {
	return append(args, j.run, strconv.Itoa(j.index), strconv.FormatInt(j.revision, 10))
}

func (s *scripts) admit(ctx context.Context, process string, deliveries []delivery) (effects, error) {
	args := append(make([]string, 0, 1+5*len(deliveries)), process)
	for _, d := range deliveries {
		kind := flag(d.redelivered, "redelivered")
		if d.replayed {
			kind = "replayed"
		}
		args = append(d.appendTo(args), d.owner, kind)
	}
	return s.change(ctx, s.lua.admit, runKeys(deliveries, func(d delivery) string { return d.run }), args...)
}

func (s *scripts) record(ctx context.Context, process string, events []event, earlyOwner string) (effects, error) {
	args := append(make([]string, 0, 2+8*len(events)), process, earlyOwner)
	for _, e := range events {
		var ended string
		if e.ended != nil {
			ended = formatAttempt(*e.ended)
		}
		args = append(e.appendTo(args), e.owner, string(e.kind), formatDetail(e), ended, e.value)
	}
	return s.change(ctx, s.lua.events, runKeys(events, func(e event) string { return e.run }), args...)
}

func (s *scripts) renew(ctx context.Context, deliveries []delivery) (cancelled []int, err error) {
	args := make([]string, 0, 4*len(deliveries))
	for _, d := range deliveries {
		args = append(d.appendTo(args), d.owner)
	}
	e, err := s.change(ctx, s.lua.renew, runKeys(deliveries, func(d delivery) string { return d.run }), args...)
	for _, refused := range e.refusals {
		cancelled = append(cancelled, refused.position)
	}
	return cancelled, err
}

func (s *scripts) advance(ctx context.Context, runs []string) (effects, error) {
	return s.change(ctx, s.lua.advance, keysOfRuns(runs), runs...)
}

func (s *scripts) control(ctx context.Context, run string, c command) (effects, error) {
	return s.change(ctx, s.lua.control, []string{runKey(run)}, run, state.NewOwner(), string(c.action), c.from, c.to)
}

func (s *scripts) signal(ctx context.Context, step ref, sig signal) (effects, error) {
	return s.change(ctx, s.lua.signal, []string{runKey(step.run)}, step.run, strconv.Itoa(step.index), sig.sender, sig.rejection, sig.result)
}

func (s *scripts) confirm(ctx context.Context, process string, jobs []jobRef, retryAfter time.Duration) error {
	for part := range slices.Chunk(jobs, 4*callSteps) {
		args := appendEntries([]string{process, micros(retryAfter)}, part)
		if _, err := s.Run(ctx, confirmScript, state.Call{Key: storeKey, Keys: []string{unpublishedKey(process)}, Args: args}); err != nil {
			return err
		}
	}
	return nil
}

func (s *scripts) poll(ctx context.Context) (*agenda, error) {
	replies, err := s.Run(ctx, pollScript, state.Call{Key: storeKey, Args: []string{strconv.Itoa(maxReconciledRuns), strconv.Itoa(callSteps)}})
	if len(replies) == 0 {
		return nil, err
	}
	a := &agenda{totals: totals{byState: map[State]int{}}, ended: map[State]int{}}
	for r := range slices.Chunk(replies, 4) {
		kind, name := r[0], r[1]
		switch {
		case kind == "state" && name == "stalled":
			a.stalled = number(r[2])
		case kind == "state":
			a.byState[State(name)], a.ended[State(name)] = number(r[2]), number(r[3])
		case kind == "due":
			a.due = append(a.due, name)
		case kind == "timed out":
			a.timedOut = append(a.timedOut, parseEntry(name).ref)
		case kind == "watched":
			a.watched = append(a.watched, name)
		case kind == "turn": // the caller has claimed the next reconciliation
			a.mustReconcile = true
		case kind == "audit": // the name is a run to reconcile
			a.toReconcile = append(a.toReconcile, name)
		}
	}
	return a, nil
}

func (s *scripts) unpublished(ctx context.Context, limits map[string]int) (map[string]unpublishedSteps, error) {
	var calls []state.Call
	for process, limit := range limits {
		if len(calls) == 0 || len(calls[len(calls)-1].Keys) == callSteps {
			calls = append(calls, state.Call{Key: storeKey})
		}
		call := &calls[len(calls)-1]
		call.Keys = append(call.Keys, unpublishedKey(process))
		call.Args = append(call.Args, process, strconv.Itoa(limit))
	}
	unpublished := map[string]unpublishedSteps{}
	for _, call := range calls {
		replies, err := s.Run(ctx, unpublishedScript, call)
		if err != nil {
			return nil, err
		}
		for r := range slices.Chunk(replies, 3) {
			pending := unpublished[r[1]]
			if r[0] == "size" {
				pending.size = number(r[2])
			} else {
				pending.expired = append(pending.expired, parseEntry(r[2]))
			}
			unpublished[r[1]] = pending
		}
	}
	return unpublished, nil
}

func (s *scripts) take(ctx context.Context, process string, jobs []jobRef) (effects, error) {
	keys := append(runKeys(jobs, func(j jobRef) string { return j.run }), unpublishedKey(process))
	return s.change(ctx, s.lua.take, keys, appendEntries([]string{process}, jobs)...)
}

func (s *scripts) maintain(ctx context.Context, runs []string) (effects, error) {
	return s.change(ctx, s.lua.maintain, keysOfRuns(runs), append([]string{""}, runs...)...)
}

func (s *scripts) remove(ctx context.Context, runs []string) (effects, error) {
	return s.change(ctx, s.lua.maintain, keysOfRuns(runs), append([]string{"remove"}, runs...)...)
}

func (s *scripts) reconcile(ctx context.Context, runs []string, endsRound bool) (effects, error) {
	return s.change(ctx, s.lua.reconcile, keysOfRuns(runs), append([]string{flag(endsRound, "1")}, runs...)...)
}

func (s *scripts) report(ctx context.Context, reports []queueReport) error {
	age := func(t time.Time) string { return flag(!t.IsZero(), micros(time.Since(t))) }
	for part := range slices.Chunk(reports, callSteps) {
		var args []string
		for _, r := range part {
			args = append(args, r.process, flag(r.hasWorker, "1"), age(r.idleAt), age(r.emptyAt))
		}
		if _, err := s.Run(ctx, reportScript, state.Call{Key: storeKey, Args: args}); err != nil {
			return err
		}
	}
	return nil
}

func (s *scripts) headroom(ctx context.Context) (bytes int64, full bool, err error) {
	return s.Headroom(ctx, storeKey)
}
