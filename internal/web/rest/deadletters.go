package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
)

// DeadFilter holds the filters of the dlq commands, as query parameters or body members.
type DeadFilter struct {
	Type   string `query:"type" json:"type,omitempty" doc:"A job type; * matches any text."`
	Reason string `query:"reason" json:"reason,omitempty"`
	Error  string `query:"error" json:"error,omitempty" doc:"Text in the error."`
	Text   string `query:"q" json:"q,omitempty" doc:"Text in the id, type or error, or in a value of the payload or meta, in any case."`
	Since  string `query:"since" json:"since,omitempty" doc:"An age such as 1h, or an RFC 3339 time."`
	Until  string `query:"until" json:"until,omitempty" doc:"An age such as 1h, or an RFC 3339 time."`
	ID     string `query:"id" json:"id,omitempty"`
	Cause  string `query:"cause" json:"cause,omitempty" doc:"The id of a group from GET /failures."`

	Where      []string `query:"where,explode" json:"where,omitempty" minItems:"1" nullable:"false" doc:"Exact conditions such as payload.orderId=4711 or meta.tenantId=acme. All must hold."`
	IgnoreCase bool     `query:"ignore_case" json:"ignore_case,omitempty" doc:"Match type and error in any case."`
}

// DeadSelection chooses the dead letters to replay or purge. All its conditions must match.
type DeadSelection struct {
	DeadFilter
	IDs    []string `json:"ids,omitempty" minItems:"1" maxItems:"10000"`
	Refs   []string `json:"refs,omitempty" minItems:"1" maxItems:"1000" nullable:"false" doc:"The ref of each dead letter, which tells apart those with one id."`
	All    bool     `json:"all,omitempty" doc:"Required if there is no filter."`
	Limit  int      `json:"limit,omitempty" minimum:"1" doc:"Only this many of the oldest matches."`
	Rate   float64  `json:"rate,omitempty" minimum:"0" doc:"At most this many per second."`
	DryRun bool     `json:"dry_run,omitempty" doc:"Only count."`
}

type replayRequest struct {
	DeadSelection
	To             string `json:"to,omitempty" doc:"Publish to this process instead."`
	DropCheckpoint bool   `json:"drop_checkpoint,omitempty" doc:"Start the jobs from the beginning."`
}

// DeadChoice chooses among the dead letters with one id, as query parameters or body members. The default is the oldest.
type DeadChoice struct {
	Ref string `query:"ref" json:"ref,omitempty" doc:"The dead letter's ref, to choose among several with the id. The default is the oldest."`
	At  int64  `query:"at" json:"at,omitempty" minimum:"0" doc:"The dead letter's at, instead of its ref."`
}

func (c DeadChoice) failedAt() time.Time {
	if c.At == 0 {
		return time.Time{}
	}
	return time.Unix(c.At, 0)
}

type deadDetail struct {
	manage.DeadDetail
	PayloadText string `json:"payload_text,omitempty" doc:"The job's payload byte for byte, for an editor. In job, it lacks the spaces between its values."`
}

type editRequest struct {
	DeadChoice
	Payload json.RawMessage `json:"payload" doc:"An object or an array. It replaces the job's payload byte for byte."`
	To      string          `json:"to,omitempty" doc:"Publish to this process instead."`

	DropCheckpoint bool `json:"drop_checkpoint,omitempty" doc:"Start the job from the beginning."`
}

type deadReport struct {
	Count   int    `json:"count" doc:"Dead letters replayed or purged."`
	Skipped int    `json:"skipped" doc:"Matches that stay because they cannot be replayed."`
	Detail  string `json:"detail,omitempty" doc:"Why the first of the workflow steps among those would not run."`
}

type (
	listDeadInput struct {
		NamePath
		DeadFilter
		Paging
	}
	getDeadInput struct {
		NamePath
		IDPath
		DeadChoice
	}
	changeDeadInput[T any] struct {
		NamePath
		Body T
	}
	editDeadInput struct {
		NamePath
		IDPath
		Body editRequest
	}
)

func addDeadLetters(a *API) {
	handlers := &deadLetterHandlers{a.service, a.confiner, a.deadLists}
	const path = "/processes/{name}/dead-letters"
	handleList[page[manage.DeadEntry]](a, operation("GET "+path, "list-dead-letters", "List dead letters, oldest first"), a.deadLists, handlers.listDead)
	handle(a, a.deadLists.limit(operation("GET "+path+"/{id}", "get-dead-letter", "Get a dead letter with its job")), handlers.getDead)
	handleDeadAction(a, operation("POST "+path+"/replay", "replay-dead-letters", "Publish dead letters again"), handlers.replayDead)
	handleDeadAction(a, operation("POST "+path+"/purge", "purge-dead-letters", "Delete dead letters"), handlers.purgeDead)
	handle(a, a.carriesJobs(untimed(operation("POST "+path+"/{id}/replay", "edit-dead-letter", "Replay one dead letter with another payload"))), handlers.editDead)
}

func (f DeadFilter) parse() (filter deadletter.Filter, err error) {
	filter = deadletter.Filter{Type: f.Type, Reason: f.Reason, Error: f.Error, Text: f.Text, ID: f.ID, Cause: f.Cause, IgnoreCase: f.IgnoreCase}
	filter.Fields, err = joinWhere(f.Where)
	if err != nil {
		return filter, err
	}
	now := time.Now()
	filter.Since, err = manage.ParseTime(f.Since, now)
	if err != nil {
		return filter, badRequest("since: %s", err)
	}
	filter.Until, err = manage.ParseTime(f.Until, now)
	if err != nil {
		return filter, badRequest("until: %s", err)
	}
	return filter, manage.CheckDeadFilter(filter)
}

func (s DeadSelection) parse() (deadletter.Filter, error) {
	filter, err := s.DeadFilter.parse()
	if slices.Contains(s.Refs, "") {
		return filter, badRequest("a ref is empty")
	}
	filter.Refs = strings.Join(s.Refs, ",")
	if err == nil && filter.IsEmpty() && len(s.IDs) == 0 && !s.All {
		return filter, badRequest(`nothing is selected: give ids, a filter or "all": true`)
	}
	filter.Limit = s.Limit
	if len(s.IDs) > 0 {
		filter.Where = deadletter.IDs(s.IDs)
	}
	return filter, err
}

type deadLetterHandlers struct {
	service   *wiring.Service
	confiner  *confiner
	deadLists slots
}

// openDead checks a request and opens the dead letters that it is about.
func (h *deadLetterHandlers) openDead(ctx context.Context, name string, parse func() (deadletter.Filter, error)) (*manage.DeadLetters, deadletter.Filter, error) {
	filter, err := parse()
	if err == nil {
		_, err = configured(h.service.Settings, name)
	}
	if err != nil {
		return nil, filter, err
	}
	dead, err := manage.OpenDeadLetters(ctx, h.service.ForManage(), name)
	if err == nil {
		dead.Log = true
	}
	return dead, filter, err
}

func (h *deadLetterHandlers) listDead(ctx context.Context, in *listDeadInput, out *listWriter) error {
	dead, filter, err := h.openDead(ctx, in.Name, in.parse)
	if err != nil {
		return err
	}
	filter.Limit = in.Limit
	out.nextCursor, err = dead.SelectPage(ctx, filter, in.Cursor, func(e *deadletter.Entry) error { return out.add(dead.Entry(e)) })
	if errors.Is(err, deadops.ErrBadCursor) {
		return badRequest("cursor %q is not from a previous page", in.Cursor)
	}
	return err
}

func (h *deadLetterHandlers) getDead(ctx context.Context, in *getDeadInput) (detail deadDetail, err error) {
	dead, _, err := h.openDead(ctx, in.Name, DeadFilter{}.parse)
	if err != nil {
		return detail, err
	}
	err = dead.Select(ctx, manage.OneDeadLetter(in.ID, in.failedAt(), in.Ref), func(e *deadletter.Entry) error {
		detail.DeadDetail = dead.Detail(e)
		if e.Record.Job != nil {
			detail.PayloadText = string(e.Record.Job.Payload)
		}
		return deadletter.ErrEnough
	})
	if err == nil && detail.ID == "" {
		err = problem(http.StatusNotFound, "process %s has no dead letter %q", in.Name, in.ID)
	}
	return detail, err
}

func (h *deadLetterHandlers) replayDead(ctx context.Context, in *changeDeadInput[replayRequest], progress func(deadReport)) (deadReport, error) {
	if in.Body.DryRun {
		if err := h.deadLists.acquire(ctx); err != nil {
			return deadReport{}, err
		}
		defer h.deadLists.release()
	}
	target, err := configured(h.service.Settings, cmp.Or(in.Body.To, in.Name))
	if err != nil {
		return deadReport{}, err
	}
	dead, filter, err := h.openDead(ctx, in.Name, in.Body.parse)
	if err != nil {
		return deadReport{}, err
	}
	if target.Name != in.Name {
		if err := h.confiner.checkReplay(ctx, dead, filter, target.Name); err != nil {
			return deadReport{}, err
		}
	}
	report, err := dead.Replay(ctx, target.Name, filter, deadops.ReplayOptions{
		DryRun: in.Body.DryRun, Rate: in.Body.Rate, DropCheckpoint: in.Body.DropCheckpoint,
		Progress: func(r deadletter.Report) { progress(replayReport(r)) },
	})
	if err != nil && !in.Body.DryRun {
		err = fmt.Errorf("stopped after %s%d replayed; %d may run twice: %w", atLeast(isUnconfirmed(err)), report.Replayed, report.Doubled, err)
	}
	return replayReport(report), err
}

func replayReport(r deadletter.Report) deadReport {
	report := deadReport{Count: r.Replayed, Skipped: r.Skipped()}
	if r.Refusal != nil {
		report.Detail = host.Masked(r.Refusal)
	}
	return report
}

func (h *deadLetterHandlers) editDead(ctx context.Context, in *editDeadInput) (deadReport, error) {
	dead, _, err := h.openDead(ctx, in.Name, DeadFilter{}.parse)
	if err == nil {
		_, err = configured(h.service.Settings, cmp.Or(in.Body.To, in.Name))
	}
	if err != nil {
		return deadReport{}, err
	}
	if err := h.confiner.checkReplay(ctx, dead, deadletter.Filter{ID: in.ID}, cmp.Or(in.Body.To, in.Name)); err != nil {
		return deadReport{}, err
	}
	edit := manage.DeadEdit{ID: in.ID, Ref: in.Body.Ref, At: in.Body.failedAt(), Payload: in.Body.Payload, To: in.Body.To, DropCheckpoint: in.Body.DropCheckpoint}
	err = dead.ReplayEdited(ctx, edit)
	switch {
	case errors.Is(err, deadletter.ErrNotFound):
		err = problem(http.StatusNotFound, "%s", err)
	case errors.Is(err, deadletter.ErrUnreadable):
		err = problem(http.StatusUnprocessableEntity, "%s", err)
	}
	return deadReport{Count: 1}, err
}

func (h *deadLetterHandlers) purgeDead(ctx context.Context, in *changeDeadInput[DeadSelection], progress func(deadReport)) (deadReport, error) {
	if in.Body.DryRun {
		if err := h.deadLists.acquire(ctx); err != nil {
			return deadReport{}, err
		}
		defer h.deadLists.release()
	}
	dead, filter, err := h.openDead(ctx, in.Name, in.Body.parse)
	if err != nil {
		return deadReport{}, err
	}
	purged, err := dead.Purge(ctx, filter, deadops.PurgeOptions{
		DryRun: in.Body.DryRun, Rate: in.Body.Rate, Progress: func(_, purged int) { progress(deadReport{Count: purged}) },
	})
	if err != nil && !in.Body.DryRun {
		err = fmt.Errorf("stopped after %s%d purged: %w", atLeast(isUnconfirmed(err)), purged, err)
	}
	return deadReport{Count: purged}, err
}
