package fleet

import public "github.com/goconsumer/consumer/processes/fleet"

// These types are part of the Go API, so they are declared in a public package.
type (
	Overview    = public.Overview
	HostStatus  = public.HostStatus
	HostProcess = public.HostProcess
	HostJob     = public.HostJob
	Override    = public.Override
	Warning     = public.Warning
)
