package web

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestSupportAndTypesApplyInTheStockBinary(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	lab := redisLab(t, withTracking+`
admin:
  listen: "127.0.0.1:0"
  tokens:
    support: {token: support-secret, scopes: [support], show: [payload.orderId], processes: [play]}
    shop: {token: shop-secret, scopes: [publish], types: [mail]}
`)
	c := client{t: t, base: "http://" + lab.Start(e2e.Stock, nil, "serve").AdminAddr()}
	c.as("shop").call("POST /api/v1/jobs", `{"type":"refund"}`, 403)
	c.as("shop").call("POST /api/v1/jobs", encode(jobOf(customer, "play", nil, nil)), 201)
	c.as("support").expect("GET /api/v1/jobs", "", `{"items":[{"payload":{"orderId":4711,"email":null}}]}`)
	c.as("support").call("GET /api/v1/jobs?process=other", "", 403)
}
