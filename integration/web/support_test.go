package web

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestSupportAndTypesApplyInTheStockBinary(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	lab := webtest.RedisLab(t, webtest.WithTracking+`
admin:
  listen: "127.0.0.1:0"
  tokens:
    support: {token: support-secret, scopes: [support], show: [payload.orderId], processes: [play]}
    shop: {token: shop-secret, scopes: [publish], types: [mail]}
`)
	c := webtest.Local(t, lab.Start(e2e.Stock, nil, "serve").AdminAddr())
	c.As("shop").Call("POST /api/v1/jobs", `{"type":"refund"}`, 403)
	c.As("shop").Call("POST /api/v1/jobs", webtest.Encode(webtest.JobOf(webtest.Customer, "play", nil, nil)), 201)
	c.As("support").Expect("GET /api/v1/jobs", "", `{"items":[{"payload":{"orderId":4711,"email":null}}]}`)
	c.As("support").Call("GET /api/v1/jobs?process=other", "", 403)
}
