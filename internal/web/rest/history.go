package rest

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/history"
)

type historyQuery struct {
	Range         string `query:"range" default:"1h" enum:"5m,1h,1d,1w" doc:"The steps are 2 s, 1 min, 15 min and 2 h. 5m suits the start of a live chart that /stats/stream continues."`
	Process       string `query:"process" doc:"Default: all."`
	Type          string `query:"type" doc:"An exact job type. Default: all."`
	ByType        bool   `query:"by_type" doc:"Add the totals by job type. This reads more, so poll it at most every 10 s."`
	ProcessPoints bool   `query:"process_points" doc:"Add the points of each process."`
}

func addHistory(a *API) {
	handle(a, operation("GET /history", "get-history", "Get throughput, failures, backlog and timings over time"),
		func(ctx context.Context, in *historyQuery) (history.Timeline, error) {
			return a.service.History.Read(ctx, history.Query(*in))
		})
}
