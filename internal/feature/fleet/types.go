package fleet

import "time"

// Scopes tell which hosts an answer or a change covers.
const (
	ScopeAllHosts = "all_hosts"
	ScopeHost     = "host"
)

// ScopeOf returns the scope of data that hosts share, or that one host keeps to itself.
func ScopeOf(shared bool) string {
	if shared {
		return ScopeAllHosts
	}
	return ScopeHost
}

// Values of HostStatus.Health.
const (
	HealthOK       = "ok"
	HealthDegraded = "degraded"
	HealthStopping = "stopping"
	HealthLost     = "lost"
)

// Values of Warning.Kind.
const (
	WarningNoWorker      = "no_worker"
	WarningConfigDiffers = "config_differs"
	WarningTooManyHosts  = "too_many_hosts"
	WarningStalled       = "stalled"
	WarningHostFailing   = "host_failing"
)

// Overview describes the hosts that share a state store.
type Overview struct {
	Scope     string       `json:"scope" enum:"all_hosts,host" doc:"host: there is no shared state store, so only this host is covered."`
	At        time.Time    `json:"at" doc:"The store's time."`
	Hosts     []HostStatus `json:"hosts" nullable:"false" doc:"Sorted by name and pid."`
	Overrides []Override   `json:"overrides" nullable:"false" doc:"The overrides in force, sorted by process."`
	Warnings  []Warning    `json:"warnings" nullable:"false"`
}

// HostStatus is the latest heartbeat of a host. Its durations end at that heartbeat.
type HostStatus struct {
	ID            string    `json:"id" doc:"Differs for every start of a host."`
	Name          string    `json:"name" doc:"The machine's host name."`
	PID           int       `json:"pid"`
	Version       string    `json:"version" doc:"Of the program; empty if unknown."`
	Health        string    `json:"health" enum:"ok,degraded,stopping,lost" doc:"degraded: a process fails to start, is retrying, has failed or has stuck handlers, or a warning of the kind host_failing names the host. lost: no heartbeat for 10 s; the other values are then the last known ones."`
	StartedAt     time.Time `json:"started_at" doc:"On the store's clock."`
	SeenAt        time.Time `json:"seen_at" doc:"Time of the heartbeat, on the store's clock."`
	UptimeSeconds float64   `json:"uptime_seconds"`
	MemoryBytes   int64     `json:"memory_bytes" doc:"Resident memory, including the children of isolation: os."`
	Config        string    `json:"config" doc:"Fingerprint of the config, without secrets and per-host settings."`
	ConfigSeconds float64   `json:"config_seconds" doc:"For how long it has had that config."`
	ReloadError   string    `json:"reload_error,omitempty" doc:"Why its latest reload was refused."`
	Slots         int       `json:"slots" doc:"Sum over the processes."`
	Busy          int       `json:"busy" doc:"Sum over the processes."`

	RestartNeeded    []string `json:"restart_needed,omitempty" doc:"The sections of the config whose changes a reload could not apply."`
	CredentialsError string   `json:"credentials_error,omitempty" doc:"Why it cannot read a password or a certificate again."`

	Processes []HostProcess `json:"processes" nullable:"false"`
	Longest   []HostJob     `json:"longest_running" nullable:"false" doc:"Up to five jobs, the oldest first."`
	Suspect   *HostJob      `json:"suspect,omitempty" doc:"The suspected poison job that it has isolated last. Its time is that since then."`

	IgnoredOptions []IgnoredOption `json:"ignored_options,omitempty" doc:"Those of the last 15 minutes."`
}

// HostProcess is one process on one host.
type HostProcess struct {
	Process   string `json:"process"`
	Transport string `json:"transport"`
	Queue     string `json:"queue"`
	AddressID string `json:"address_id,omitempty" doc:"Identifies the transport, server, queue and Kafka group together."`
	State     string `json:"state" enum:"starting,running,paused,retrying,stopping,stopped,failed"`
	Ready     bool   `json:"ready"`
	Reason    string `json:"reason,omitempty" doc:"Why the process is not ready."`
	Replicas  int    `json:"replicas"`
	Slots     int    `json:"slots" doc:"Jobs that all replicas together can run at once. Worker pools, ordering and a fixed prefetch can make it less than replicas times concurrency."`
	Busy      int    `json:"busy" doc:"Slots that run a job."`
	Held      int    `json:"held" doc:"Jobs that it has received and not settled."`
	Stuck     int    `json:"stuck" doc:"Handlers that ignored their cancellation."`
	Restarts  int64  `json:"restarts"`

	FailsToStart   bool    `json:"fails_to_start,omitempty" doc:"Whether it has been starting for 30 s or more."`
	BlockedSeconds float64 `json:"blocked_seconds,omitempty" doc:"For how long all slots have been busy while no job has finished, other than by a timeout. Absent while one of the longest jobs makes progress."`
	BlockedBy      string  `json:"blocked_by,omitempty" doc:"The commonest type among the jobs that have held those slots longest."`

	Concurrency      int  `json:"concurrency" doc:"Handlers per replica in the host's config."`
	FleetPaused      bool `json:"fleet_paused" doc:"Whether the host has received a pause for all hosts."`
	FleetConcurrency int  `json:"fleet_concurrency,omitempty" doc:"The concurrency for all hosts that the host has received."`
	Pending          bool `json:"pending,omitempty" doc:"Whether a child process has yet to confirm them."`
}

// HostJob is a running job.
type HostJob struct {
	ID              string  `json:"id"`
	Type            string  `json:"type"`
	Process         string  `json:"process"`
	RunningSeconds  float64 `json:"running_seconds"`
	ProgressSeconds float64 `json:"progress_seconds,omitempty" doc:"Time since its checkpoint or progress last changed. Absent before the first change."`
}

// Override is the instruction for one process on all hosts, and how far they have followed it.
type Override struct {
	Process     string    `json:"process"`
	Scope       string    `json:"scope" enum:"all_hosts,host" doc:"host: there is no shared state store, so it applies to this host until it stops."`
	Paused      bool      `json:"paused"`
	Concurrency int       `json:"concurrency,omitempty" doc:"Handlers per replica. Absent if each host uses its config."`
	ChangedAt   time.Time `json:"changed_at,omitzero" doc:"Absent for a pause that the broker keeps."`

	Hosts       int `json:"hosts" doc:"Live hosts that have the process."`
	Complied    int `json:"complied" doc:"Those of them that have applied the override."`
	PausedHosts int `json:"paused_hosts" doc:"Those of them on which the process is paused, also by its own workers."`
	CappedHosts int `json:"capped_hosts" doc:"Those of them that have fewer slots than the concurrency asks for."`
	Slots       int `json:"slots" doc:"Jobs that the live hosts can run at once."`
	LostHosts   int `json:"lost_hosts" doc:"Lost hosts that had the process. One that is only cut off from the store keeps its last instruction."`
}

// Warning is a problem that no single host can see.
type Warning struct {
	Kind    string   `json:"kind" enum:"no_worker,config_differs,too_many_hosts,stalled,host_failing"`
	Message string   `json:"message"`
	Process string   `json:"process,omitempty" doc:"With no_worker and stalled."`
	HostIDs []string `json:"host_ids,omitempty" doc:"With config_differs: the hosts that differ from the majority. With host_failing: that host."`
}
