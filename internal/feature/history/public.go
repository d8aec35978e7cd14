package history

import public "github.com/goconsumer/consumer/processes/history"

// These types are part of the Go API, so they are declared in a public package.
type (
	Query          = public.Query
	Timeline       = public.Timeline
	Figures        = public.Figures
	Backlog        = public.Backlog
	TimelinePoint  = public.TimelinePoint
	ProcessFigures = public.ProcessFigures
	TypeFigures    = public.TypeFigures
)
