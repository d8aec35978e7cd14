package fleet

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
)
