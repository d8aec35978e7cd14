// Package redisstore implements model.Store on Redis. The rules are in the Lua scripts, and match those of package tablestore.
// The Go code encodes a script's arguments and parses its reply. The first comment of each script describes its arguments.
//
// A run is the random name of one submission of a workflow. An entry names the job of a step as "RUN INDEX REVISION".
package redisstore

import (
	"context"
	"embed"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
)

// storeKey is the prefix of all keys. It is a hash tag, so on a Cluster one script can change a workflow and its indexes together.
const storeKey = "{workflows}"

// maxRecentKeys limits store.recentKeys.
const maxRecentKeys = 16

// Sources has the text of the Lua scripts.
//
//go:embed lua/*.lua
var Sources embed.FS

// The values of arguments that the scripts compare.
const (
	// flagSet is a true flag. A false one is empty.
	flagSet = "1"

	// The kinds of a delivery in lua/admit.lua. That of a first delivery is empty.
	deliveryRedelivered = "redelivered"
	deliveryReplayed    = "replayed"

	// The modes of lua/maintain.lua.
	modeMaintain = ""
	modeRemove   = "remove"
)

// changeScripts are the scripts that change a workflow. Each limits the work of one call, so that it does not block the server.
type changeScripts struct{ add, admit, events, renew, advance, control, signal, take, maintain, reconcile *state.Script }

// LoadChangeScripts loads the scripts that change a workflow. Tests pass a load function that lowers their limit of work.
func LoadChangeScripts(load func(name string) *state.Script) *changeScripts {
	return &changeScripts{
		add: load("add"), admit: load("admit"), events: load("events"), renew: load("renew"), advance: load("advance"),
		control: load("control"), signal: load("signal"), take: load("take"), maintain: load("maintain"), reconcile: load("reconcile"),
	}
}

func loadScript(name string) *state.Script { return state.LoadScript(Sources, name) }

var (
	defaultScripts    = LoadChangeScripts(loadScript)
	confirmScript     = loadScript("confirm")
	pollScript        = loadScript("poll")
	unpublishedScript = loadScript("unpublished")
	reportScript      = loadScript("report")
)

// store implements model.Store, which documents its methods.
type store struct {
	*state.Store
	Lua *changeScripts
	// recentKeys caches the keys of processes that recent calls have needed, newest first.
	//
	// A call must declare each key that its script uses. The caller cannot know which steps the script will release, and so
	// which processes it needs. A script that lacks a key requests it, and the call is repeated. Declaring the recent keys
	// in every call usually saves that round trip.
	recentKeys atomic.Pointer[[]string]
}

// New returns a workflow store that uses the Redis connection of shared.
func New(shared *state.Store) *store {
	s := &store{Store: shared, Lua: defaultScripts}
	s.recentKeys.Store(new([]string))
	return s
}

func (s *store) Quietly() model.Store { return New(s.Quiet()) }

// runKey names the hash that has a run and its steps. Like unpublishedKey, it returns the part after storeKey.
func runKey(run string) string { return ":run:" + run }

// unpublishedKey names the sorted set of the unpublished steps of a process.
func unpublishedKey(process string) string { return ":outbox:" + process }

// runKeys returns the distinct keys of the runs that items belong to.
func runKeys[T any](items []T, runOf func(T) string) (keys []string) {
	previous := ""
	for _, item := range items {
		run := runOf(item)
		if run != previous { // Adjacent items often share a run.
			keys = append(keys, runKey(run))
			previous = run
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func keysOfRuns(runs []string) []string { return runKeys(runs, func(run string) string { return run }) }

// runChange runs a script that changes workflows. It declares the recent keys in addition to keys.
func (s *store) runChange(ctx context.Context, script *state.Script, keys []string, args ...string) (model.Effects, error) {
	began := time.Now()
	recent := *s.recentKeys.Load()
	call := state.Call{Key: storeKey, Keys: append(keys, recent...), Args: args}
	replies, requested, err := s.RunDeclaring(ctx, script, call)
	s.rememberKeys(requested, recent)
	effects := parseEffects(replies)
	effects.Began = began
	return effects, err
}

// rememberKeys puts the keys that a script has requested in front of the recent keys. It leaves out the keys of runs.
func (s *store) rememberKeys(requested, recent []string) {
	requested = slices.DeleteFunc(requested, func(key string) bool { return strings.HasPrefix(key, runKey("")) })
	if len(requested) == 0 {
		return
	}
	keys := slices.Concat(requested, recent)
	keys = keys[:min(len(keys), maxRecentKeys)]
	s.recentKeys.Store(&keys)
}

func (s *store) Add(ctx context.Context, a model.Addition) (model.Effects, error) {
	const commonArgs, submissionArgs, argsPerStep = 3, 6, 6
	keys := []string{runKey(a.Run)}
	args := make([]string, 0, commonArgs+submissionArgs+argsPerStep*len(a.Steps))
	args = append(args, a.Run, strconv.Itoa(a.Parent), strconv.Itoa(a.MaxSteps))
	if submission := a.Submission; submission == nil {
		// A running step adds these steps, so the arguments of a submission are empty.
		args = append(args, make([]string, submissionArgs)...)
	} else {
		info, _ := json.Marshal(submission.Info) // strings always encode
		args = append(args, submission.ID, string(info), model.Micros(submission.Timeout), model.Micros(submission.Retention))
		args = append(args, strconv.Itoa(submission.Stored), model.Flag(submission.IsLast, flagSet))
		for _, process := range submission.Processes {
			keys = append(keys, unpublishedKey(process))
		}
	}
	for _, step := range a.Steps {
		storedNeeds := string(model.FormatRanges(step.StoredNeeds))
		newNeeds := string(model.FormatRanges(step.NewNeeds))
		args = append(args, step.Name, formatPlan(step.Plan), step.Job, storedNeeds, newNeeds, model.Flag(step.HasFallback, flagSet))
	}
	return s.runChange(ctx, s.Lua.add, keys, args...)
}

// appendJobRef appends the three arguments that name a job: run, index and revision.
func appendJobRef(args []string, j model.JobRef) []string {
	return append(args, j.Run, strconv.Itoa(j.Index), strconv.FormatInt(j.Revision, 10))
}

func (s *store) Admit(ctx context.Context, process string, deliveries []model.Delivery) (model.Effects, error) {
	const argsPerDelivery = 5
	args := make([]string, 0, 1+argsPerDelivery*len(deliveries))
	args = append(args, process)
	for _, d := range deliveries {
		kind := model.Flag(d.Redelivered, deliveryRedelivered)
		if d.Replayed {
			kind = deliveryReplayed
		}
		args = appendJobRef(args, d.JobRef)
		args = append(args, d.Owner, kind)
	}
	return s.runChange(ctx, s.Lua.admit, runKeys(deliveries, func(d model.Delivery) string { return d.Run }), args...)
}

func (s *store) Record(ctx context.Context, process string, events []model.Event, earlyOwner string) (model.Effects, error) {
	const argsPerEvent = 8
	args := make([]string, 0, 2+argsPerEvent*len(events))
	args = append(args, process, earlyOwner)
	for _, e := range events {
		var ended string
		if e.Ended != nil {
			ended = formatAttempt(*e.Ended)
		}
		args = appendJobRef(args, e.JobRef)
		args = append(args, e.Owner, string(e.Kind), formatDetail(e), ended, e.Value)
	}
	return s.runChange(ctx, s.Lua.events, runKeys(events, func(e model.Event) string { return e.Run }), args...)
}

func (s *store) Renew(ctx context.Context, deliveries []model.Delivery) (cancelled []int, err error) {
	const argsPerDelivery = 4
	args := make([]string, 0, argsPerDelivery*len(deliveries))
	for _, d := range deliveries {
		args = appendJobRef(args, d.JobRef)
		args = append(args, d.Owner)
	}
	e, err := s.runChange(ctx, s.Lua.renew, runKeys(deliveries, func(d model.Delivery) string { return d.Run }), args...)
	for _, refused := range e.Refusals {
		cancelled = append(cancelled, refused.Position)
	}
	return cancelled, err
}

func (s *store) Advance(ctx context.Context, runs []string) (model.Effects, error) {
	return s.runChange(ctx, s.Lua.advance, keysOfRuns(runs), runs...)
}

func (s *store) Control(ctx context.Context, run string, c model.Command) (model.Effects, error) {
	commandID := state.NewOwner() // The script recognises a resent call by it.
	return s.runChange(ctx, s.Lua.control, []string{runKey(run)}, run, commandID, string(c.Action), c.From, c.To)
}

func (s *store) Signal(ctx context.Context, step model.Ref, sig model.Signal) (model.Effects, error) {
	return s.runChange(ctx, s.Lua.signal, []string{runKey(step.Run)}, step.Run, strconv.Itoa(step.Index), sig.Sender, sig.Rejection, sig.Result)
}

func (s *store) Confirm(ctx context.Context, process string, jobs []model.JobRef, retryAfter time.Duration) error {
	for part := range slices.Chunk(jobs, 4*model.CallSteps) {
		args := appendEntries([]string{process, model.Micros(retryAfter)}, part)
		if _, err := s.Run(ctx, confirmScript, state.Call{Key: storeKey, Keys: []string{unpublishedKey(process)}, Args: args}); err != nil {
			return err
		}
	}
	return nil
}

func (s *store) Poll(ctx context.Context) (*model.Agenda, error) {
	replies, err := s.Run(ctx, pollScript, state.Call{Key: storeKey, Args: []string{strconv.Itoa(model.MaxReconciledRuns), strconv.Itoa(model.CallSteps)}})
	if len(replies) == 0 {
		return nil, err
	}
	return parseAgenda(replies), nil
}

func (s *store) Unpublished(ctx context.Context, limits map[string]int) (map[string]model.UnpublishedSteps, error) {
	// One call covers at most CallSteps processes.
	var calls []state.Call
	for process, limit := range limits {
		if len(calls) == 0 || len(calls[len(calls)-1].Keys) == model.CallSteps {
			calls = append(calls, state.Call{Key: storeKey})
		}
		call := &calls[len(calls)-1]
		call.Keys = append(call.Keys, unpublishedKey(process))
		call.Args = append(call.Args, process, strconv.Itoa(limit))
	}
	unpublished := map[string]model.UnpublishedSteps{}
	for _, call := range calls {
		replies, err := s.Run(ctx, unpublishedScript, call)
		if err != nil {
			return nil, err
		}
		parseUnpublished(replies, unpublished)
	}
	return unpublished, nil
}

func (s *store) Take(ctx context.Context, process string, jobs []model.JobRef) (model.Effects, error) {
	keys := append(runKeys(jobs, func(j model.JobRef) string { return j.Run }), unpublishedKey(process))
	return s.runChange(ctx, s.Lua.take, keys, appendEntries([]string{process}, jobs)...)
}

func (s *store) Maintain(ctx context.Context, runs []string) (model.Effects, error) {
	return s.runChange(ctx, s.Lua.maintain, keysOfRuns(runs), append([]string{modeMaintain}, runs...)...)
}

func (s *store) Remove(ctx context.Context, runs []string) (model.Effects, error) {
	return s.runChange(ctx, s.Lua.maintain, keysOfRuns(runs), append([]string{modeRemove}, runs...)...)
}

func (s *store) Reconcile(ctx context.Context, runs []string, endsRound bool) (model.Effects, error) {
	return s.runChange(ctx, s.Lua.reconcile, keysOfRuns(runs), append([]string{model.Flag(endsRound, flagSet)}, runs...)...)
}

func (s *store) Report(ctx context.Context, reports []model.QueueReport) error {
	// The script gets ages instead of times, because the clocks of host and server may differ. A zero time has no age.
	age := func(t time.Time) string { return model.Flag(!t.IsZero(), model.Micros(time.Since(t))) }
	for part := range slices.Chunk(reports, model.CallSteps) {
		var args []string
		for _, r := range part {
			args = append(args, r.Process, model.Flag(r.HasWorker, flagSet), age(r.IdleAt), age(r.EmptyAt))
		}
		if _, err := s.Run(ctx, reportScript, state.Call{Key: storeKey, Args: args}); err != nil {
			return err
		}
	}
	return nil
}

func (s *store) FreeSpace(ctx context.Context) (bytes int64, full bool, err error) {
	return s.Headroom(ctx, storeKey)
}
