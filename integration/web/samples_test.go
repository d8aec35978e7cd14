package web

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestActionOnALargeQueueShowsAtOnce(t *testing.T) {
	t.Parallel()
	lab := webtest.RedisLab(t, "admin: {token: first}\n")
	fill := "for i = 1, 120000 do redis.call('LPUSH', KEYS[1], '{}') end return 1"
	testenv.Must(t, lab.Server.Client().Eval(t.Context(), fill, []string{"dq:ready:{play}"}).Err())
	program := lab.Start(e2e.Stock, nil, "serve", "--listen=127.0.0.1:0")
	c := webtest.Client{T: t, Base: "http://" + program.AdminAddr(), Token: "first"}

	c.Await("/api/v1/stats", `{"processes":[{"ready":120000,"paused":false}]}`)
	c.Expect("POST /api/v1/processes/play/pause", "", `{"paused":true}`)
	c.Expect("GET /api/v1/stats", "", `{"processes":[{"paused":true}]}`)
}
