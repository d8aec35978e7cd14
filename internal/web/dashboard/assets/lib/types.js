// The parts of the REST API's responses that the dashboard reads.

/** @import { Figure } from "./format.js" */
/** @import { JsonText } from "./json.js" */

/**
 * @typedef {{read_only: boolean, notifies: boolean, tracking: boolean, tracking_down: boolean, tracking_outage?: "all" | "some" | "none", fleet: "all_hosts" | "host" | "off", fleet_reason?: string, access: Access, can_publish?: boolean, can_signal?: boolean}} Info
 * @typedef {{token?: string, scopes: string[], processes?: string[], types?: string[], show?: string[]}} Access
 * @typedef {{info: Info, query: import("./router.js").Query, fleet: import("./resource.js").Resource<Fleet>}} PageProps
 * @typedef {{at: string, scope?: string, processes: ProcessStats[]}} Stats
 * @typedef {{type: string, kind: string, processes: string[]}} Handler
 * @typedef {{name: string, url: string}} Transport
 * @typedef {{time: string, text: string}} LogLine
 * @typedef {{number: number, worker: string, started_at: string, finished_at?: string, outcome?: string, error?: string}} Attempt
 */

/**
 * @template T
 * @typedef {{items: T[], next_cursor?: string}} Page
 */

/**
 * @typedef {{
 *   process: string, transport: string, queue: string, state?: string, error?: string, paused: boolean | null,
 *   ready: Figure, delayed: Figure, retrying: Figure, running: Figure, in_flight: Figure, dead: Figure, lag: Figure, oldest_seconds: Figure,
 *   waiting?: {jobs: number, oldest_seconds: number, reasons: WaitingReason[]},
 *   keys?: {largest: KeyBacklog[], oldest: KeyBacklog[], blocked: BlockedKey[], blocked_keys: number},
 *   rate: Figure, dead_rate: Figure, failure_rate: Figure, wait_seconds: Figure, run_seconds: Figure, sample_age_seconds: Figure,
 * }} ProcessStats
 * @typedef {{key: string, jobs: number, oldest_seconds: number}} KeyBacklog
 * @typedef {{key: string, job_id: string, behind: number, seconds: number}} BlockedKey
 */

/**
 * @typedef {{
 *   process: string, ready: boolean, reason?: string, in_flight: number, stuck: number,
 *   replicas: number, restarts: number, isolation: string, pids?: number[],
 * }} Health
 */

/**
 * @typedef {{
 *   id: string, process: string, type: string, state: string, priority: number,
 *   payload?: JsonText, meta?: JsonText, origin?: JsonText, checkpoint?: JsonText, result?: JsonText,
 *   progress: {done: number, total: number, percent: number, data?: JsonText},
 *   attempt: number, max_attempts: number, attempts: Attempt[] | null,
 *   error?: string, reason?: string, cancelled?: boolean,
 *   created_at: string, run_at?: string, started_at?: string, finished_at?: string,
 * }} Job
 */

/**
 * @typedef {{
 *   id: string, ref?: string, type: string, reason: string, error: string, at: number,
 *   unreadable?: string, job?: JsonText, payload_text?: string, raw?: string,
 * }} DeadLetter
 */

/**
 * @typedef {{
 *   name: string, cron?: string, every?: string, timezone?: string, process: string, type: string,
 *   next_run: string, last_run?: string, last_job_id?: string, payload?: JsonText, payload_text?: string, meta?: JsonText,
 *   missed: string, source: "config" | "runtime", paused: boolean, shadowed?: boolean, error?: string,
 *   state: "active" | "paused" | "overdue" | "failing" | "shadowed" | "unknown", last_job_error?: string,
 *   dropped?: {ticks: number, at_least?: boolean, first: string, last: string, cause: string},
 * }} Schedule
 */

/**
 * @typedef {{id: string, since?: string, silenced_until?: string, kind: string, severity: string, subject?: string, message: string, remedy: string, page: string, command: string}} Problem
 * @typedef {{status: string, problems: Problem[], incidents: Problem[], unchecked: {kinds: string[], reason: string}[]}} StatusSummary
 */

/**
 * @typedef {{scope: string, at: string, hosts: Host[], overrides: Override[], warnings: Warning[]}} Fleet
 * @typedef {{kind: string, message: string, process?: string, host_ids?: string[]}} Warning
 * @typedef {{process: string, state: string, reason?: string, slots: number, busy: number, stuck: number, restarts: number, concurrency: number}} HostProcess
 * @typedef {{
 *   id: string, name: string, pid: number, version: string, health: string, seen_at: string, uptime_seconds: number,
 *   memory_bytes: number, config: string, slots: number, busy: number, processes: HostProcess[],
 *   longest_running: {id: string, type: string, process: string, running_seconds: number}[],
 * }} Host
 * @typedef {{
 *   process: string, scope: string, paused: boolean, concurrency?: number, changed_at?: string,
 *   hosts: number, complied: number, capped_hosts: number, lost_hosts: number,
 * }} Override
 */

/**
 * @typedef {{
 *   completed: number, discarded: number, dead: number, failed: number, rate: number, failure_rate: number,
 *   wait_p50_seconds: Figure, wait_p95_seconds: Figure, run_p50_seconds: Figure, run_p95_seconds: Figure,
 * }} Figures
 * @typedef {Figures & {at: string, ready: Figure, in_flight: Figure, delayed: Figure}} TimelinePoint
 * @typedef {{
 *   total: Figures, points: TimelinePoint[], processes: (Figures & {process: string, points?: TimelinePoint[]})[],
 *   types?: (Figures & {process: string, type: string})[],
 * }} Timeline
 */

/**
 * @typedef {{
 *   id: string, process: string, type: string, cause: string, failing: number, dead: number,
 *   first_at?: string, last_at?: string, example_error: string, due?: number,
 * }} FailureGroup
 * @typedef {{
 *   groups: FailureGroup[], total_groups: number, tracking: boolean, partial: boolean, processes: {process: string, warnings?: string[]}[],
 * }} FailureReport
 */

/**
 * @typedef {{reason: string, jobs: number, oldest_seconds: number, keys: {key: string, jobs: number}[]}} WaitingReason
 * @typedef {{process: string, by?: string}} BreakerSetting
 * @typedef {BreakerSetting & {
 *   key: string, state: "open" | "recovering" | "closed", cause?: "failures" | "retry_after" | "operator", detail?: string,
 *   since?: string, probe_at?: string, probing?: boolean, until?: string, job_id?: string, warning?: string,
 * }} Breaker
 * @typedef {{items: Breaker[], processes: BreakerSetting[]}} BreakerList
 * @typedef {{key: string, limit: number, per_seconds?: number, own: boolean, running?: number, waiting: number, postponed: number}} KeyUsage
 * @typedef {{process: string, kind: "concurrency" | "rate", limit: number, per_seconds?: number, by?: string, own_keys?: number, keys: KeyUsage[]}} Limit
 * @typedef {{
 *   done?: number, count?: number, skipped?: number, failed?: number, left?: number,
 *   detail?: string, states?: Record<string, number>, incomplete?: boolean, kept?: string[],
 * }} ActionReport
 */

/**
 * @typedef {"waiting" | "awaiting" | "queued" | "running" | "succeeded" | "failed" | "skipped" | "cancelled"} StepState
 * @typedef {Record<StepState | "total", number>} StepCounts
 * @typedef {{
 *   id: string, name?: string, state: "running" | "succeeded" | "failed" | "cancelled", stopping?: boolean, error?: string, failed_step?: string,
 *   counts: StepCounts, trace_id?: string, created_at: string, finished_at?: string, expires_at: string, stalled?: string, stalled_process?: string,
 * }} Workflow
 * @typedef {{workflows: Workflow[], totals: Record<string, number>, stalled: number, awaiting: number, next?: string}} WorkflowList
 * @typedef {{
 *   name: string, process: string, type: string, job_id: string, when: string, state: StepState,
 *   needs?: string[], need_count?: number, added_by?: string,
 *   attempt?: number, reason?: string, error?: string, result?: JsonText, started_at?: string, finished_at?: string,
 *   handled?: boolean, signal?: boolean, timeout_at?: string, signalled_at?: string, sender?: string,
 * }} Step
 * @typedef {{steps: Step[], next?: string}} StepList
 * @typedef {{id: number, name: string, process: string, type: string, when: string, counts: StepCounts, handled?: number, signal?: boolean}} GraphNode
 * @typedef {{from: number, to: number, added?: boolean}} GraphEdge
 * @typedef {{nodes: GraphNode[], edges: GraphEdge[], omitted?: number}} Graph
 */

export {};
