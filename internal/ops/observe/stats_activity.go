package observe

import "github.com/goconsumer/consumer/internal/host"

// Activity describes the work on a process in the last seconds. A nil number is unknown.
type Activity struct {
	FailureRate *float64 `json:"failure_rate" doc:"Failed attempts per second."`
	WaitSeconds *float64 `json:"wait_seconds" doc:"Mean time from due to start."`
	RunSeconds  *float64 `json:"run_seconds" doc:"Mean run time of the handler."`
	DeadRate    *float64 `json:"dead_rate" doc:"The part of rate that is dead jobs."`
}

func (g reading) activitySince(earlier reading) Activity {
	now, then, seconds := g.totals, earlier.totals, g.at.Sub(earlier.at).Seconds()
	if now == nil || then == nil || now.Failures < then.Failures || seconds <= 0 {
		return Activity{}
	}
	return Activity{
		FailureRate: new((now.Failures - then.Failures) / seconds),
		DeadRate:    new((now.Deaths - then.Deaths) / seconds),
		WaitSeconds: meanSince(then.Wait, now.Wait),
		RunSeconds:  meanSince(then.Run, now.Run),
	}
}

func meanSince(earlier, now host.Durations) *float64 {
	if now.Count <= earlier.Count {
		return nil
	}
	return new((now.Seconds - earlier.Seconds) / float64(now.Count-earlier.Count))
}
