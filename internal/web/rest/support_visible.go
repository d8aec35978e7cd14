package rest

import (
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/concurrency"
	"github.com/goconsumer/consumer/internal/feature/ratelimit"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// This file declares all that the scope support may ask and see. Any other route or query parameter is
// refused, and any other member of a reply is hidden. Declare nothing that can quote a job's contents, a
// key or an error, and no parameter that searches those.

// supportRoute is a route that the scope support may use.
type supportRoute struct {
	// query names the allowed parameters. where is kept to the fields that the token may see, and cause to aliases.
	query string
	// reply describes the body. For a stream, or a route of handleList, it describes one element.
	reply shape
}

var supportRoutes = map[string]supportRoute{
	"GET /api/v1/info": {"", object("read_only tracking tracking_down tracking_outage fleet fleet_down notifies", parts{"access": object("token scopes processes types show", nil)})},
	// The OpenAPI document holds no data, and does not pass through a shape.
	"GET /api/v1/openapi.json":     {"", scalar},
	"GET /api/v1/openapi.yaml":     {"", scalar},
	"GET /api/v1/openapi-3.0.json": {"", scalar},
	"GET /api/v1/openapi-3.0.yaml": {"", scalar},

	"GET /api/v1/jobs":           {"process type state priority cause where order limit cursor", jobShape},
	"GET /api/v1/job-counts":     {"process type priority cause where", object("inactive delayed active failed complete dead discarded incomplete", nil)},
	"GET /api/v1/job-types":      {"", scalar},
	"GET /api/v1/jobs/{id}":      {"process", jobShape},
	"GET /api/v1/jobs/{id}/wait": {"process timeout_ms", jobShape},
	"GET /api/v1/jobs/{id}/logs": {"process", object("time attempt", nil)},
	"GET /api/v1/events":         {"job process after", object("id name time job_id process type state attempt progress", nil)},

	"GET /api/v1/workflows":            {"state stalled awaiting q where limit cursor", workflowPageShape},
	"GET /api/v1/workflows/{id}":       {"", workflowShape},
	"GET /api/v1/workflows/{id}/wait":  {"timeout_ms", workflowShape},
	"GET /api/v1/workflows/{id}/steps": {"process type name needed_by state results limit cursor", object("next", parts{"steps": stepShape})},
	"GET /api/v1/workflows/{id}/graph": {"", graphShape},

	"GET /api/v1/failures":                           {"process type since limit max_scan", failuresShape},
	"GET /api/v1/processes/{name}/dead-letters":      {"type reason since until id cause where ignore_case limit cursor", deadLetterShape},
	"GET /api/v1/processes/{name}/dead-letters/{id}": {"process at", deadLetterShape},

	"GET /api/v1/schedules":        {"process type q where source state limit cursor", object("next_cursor", parts{"items": scheduleShape})},
	"GET /api/v1/schedules/{name}": {"", scheduleShape},

	"GET /api/v1/processes":        {"", processShape},
	"GET /api/v1/processes/{name}": {"", processShape},
	"GET /api/v1/breakers":         {"process", breakersShape},
	"GET /api/v1/hosts":            {"", fleetShape},
	"GET /api/v1/status":           {"", object("status at", parts{"problems": problemShape, "incidents": problemShape, "unchecked": object("kinds", nil)})},
	"GET /api/v1/stats":            {"", statsShape},
	"GET /api/v1/stats/stream":     {"", statsShape},
	"GET /api/v1/history":          {"range process type by_type process_points", historyShape},
	"GET /api/v1/limits":           {"process limit", object("", parts{"items": object("process kind by limit per_seconds own_keys", parts{"keys": keyShape})})},
	"GET /api/v1/handlers":         {"", object("kind type processes", nil)},
	"GET /api/v1/transports":       {"", object("name url", nil)},
	"GET /api/v1/audit":            {"kind limit cursor", object("next_cursor shared", parts{"items": auditShape})},
}

// alwaysShown links a step to its workflow.
var alwaysShown = []string{"meta.workflowId", "meta.workflowStep"}

// reasonShape lists our own words, because a handler that postpones a job writes the reason itself.
var reasonShape = oneOf(
	jobrun.ReasonFailed, jobrun.ReasonExhausted, jobrun.ReasonUnregistered, jobrun.ReasonMalformed, jobrun.ReasonCrashed, jobrun.ReasonTooLarge,
	jobrun.ReasonCancelled, jobrun.ReasonReleased, jobrun.ReasonPostponed, jobrun.ReasonSpared, "expired", "discarded", "duplicate",
	jobrecord.ReasonBlocking, jobrecord.ReasonHeld, jobrecord.ReasonEmptied, jobrecord.ReasonLost, jobrecord.ReasonResultNotStored,
	model.ReasonRejected, model.ReasonTimedOut, "not_published", breaker.Reason, concurrency.Reason, ratelimit.Reason,
	"store unavailable", "debounce key in use", "idempotency key in use",
)

// These shapes describe jobs, and what holds their contents.
var (
	jobShape = object("id seq process type state priority attempt max_attempts cancelled created_at updated_at run_at started_at failed_at finished_at", parts{
		"payload":  shownPayload,
		"meta":     shownMeta,
		"reason":   reasonShape,
		"progress": object("done total percent", nil),
		"attempts": object("number worker started_at finished_at outcome", nil),
	})
	deadLetterShape = object("id type at attempt replayed queue process transport", parts{
		"reason":       reasonShape,
		"raw":          nothing,
		"ref":          nothing, // A guess at the contents could be tested against it.
		"payload_text": nothing,
		"job":          object("jobId jobType", parts{"payload": shownPayload, "meta": shownMeta, otherMembers: nothing}),
	})
	// The id of a group is a hash of its error, against which a guess could be tested.
	failuresShape = object("partial total_groups tracking", parts{
		"groups":    object("process type dead failing due held first_at last_at example_id", parts{"id": causeAlias}),
		"processes": object("process dead failing", parts{"warnings": eachOf(hidden)}),
	})
	scheduleShape = object("name cron every timezone process type next_run last_run last_job_id missed source paused shadowed state", parts{
		"payload":      shownPayload,
		"payload_text": nothing,
		"meta":         shownMeta,
		"dropped":      object("ticks at_least first last", nil),
	})
	auditShape = object("id at kind action outcome count at_least skipped failed requests duration_ms", parts{
		"caller": object("via token user address", nil),
		"target": object("process type state decision", nil),
	})
)

// These shapes describe workflows.
var (
	stepCountsShape   = object("total waiting awaiting queued running succeeded failed skipped cancelled", nil)
	workflowShape     = object("id name state stopping failed_step created_at finished_at expires_at stalled_process", parts{"counts": stepCountsShape})
	workflowPageShape = object("next stalled awaiting unchecked", parts{"workflows": workflowShape, "totals": stepCountsShape})
	stepShape         = object("name process type job_id when state needs need_count added_by attempt started_at finished_at handled signal timeout_at signalled_at", parts{
		"reason": reasonShape,
	})
	graphShape = object("omitted", parts{
		"nodes": object("id name process type when signal handled", parts{"counts": stepCountsShape}),
		"edges": object("from to added", nil),
	})
)

const historyFigures = "completed failed dead discarded rate failure_rate dead_rate " +
	"run_seconds run_p50_seconds run_p95_seconds wait_seconds wait_p50_seconds wait_p95_seconds"

// These shapes describe queues and hosts. A key comes from a payload or from meta.
var (
	keyShape   = object("jobs oldest_seconds running waiting postponed job_id behind seconds held limit per_seconds own", parts{"key": alias})
	statsShape = object("at scope", parts{"processes": queueShape})
	queueShape = object("process transport queue scope state paused ready delayed retrying in_flight running dead lag "+
		"sample_age_seconds oldest_seconds rate failure_rate dead_rate run_seconds wait_seconds", parts{
		"keys":    object("blocked_keys", parts{"blocked": keyShape, "largest": keyShape, "oldest": keyShape}),
		"waiting": object("jobs oldest_seconds", parts{"reasons": object("jobs oldest_seconds postponed", parts{"reason": reasonShape, "keys": keyShape})}),
	})
	breakersShape = object("", parts{
		"items":     object("process by state cause job_id probing probe_at since until", parts{"key": alias}),
		"processes": object("process by", nil),
	})
	pointShape   = object(historyFigures+" at partial ready delayed in_flight dead_letters", nil)
	historyShape = object("range scope from to step_seconds", parts{
		"points":    pointShape,
		"total":     object(historyFigures, nil),
		"processes": object(historyFigures+" process", parts{"points": pointShape}),
		"types":     object(historyFigures+" process type", nil),
	})
	processShape = object("process transport queue state ready paused in_flight stuck restarts isolation replicas pids slots fleet_paused scope", nil)
	hostJobShape = object("id process type running_seconds progress_seconds", nil)
	hostShape    = object("id name pid version health busy slots config config_seconds memory_bytes seen_at started_at uptime_seconds", parts{
		"longest_running": hostJobShape,
		"suspect":         hostJobShape,
		"processes": object("process transport queue state ready busy slots held pending stuck restarts replicas concurrency "+
			"fleet_concurrency fleet_paused fails_to_start blocked_seconds", nil),
	})
	fleetShape = object("at scope", parts{
		"hosts":     hostShape,
		"overrides": object("process scope paused concurrency changed_at hosts complied capped_hosts lost_hosts paused_hosts slots", nil),
		"warnings":  object("kind process host_ids", nil),
	})
	problemShape = withoutDetails(object("id kind severity subject processes job_type message remedy page command problems since silenced_until", parts{"incident": alias}))
)
