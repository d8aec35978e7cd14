package browser

import (
	"net/http"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/processes/admin"
)

func (b browser) testLimitsOfSingleKeys(t *testing.T) {
	lab := webtest.RedisLab(t, webtest.WithTracking+"state: {transport: redis}")
	lab.Edit("queue: play", "queue: play, rate_limit: {limit: 600, per: 1m, by: meta.tenantId}, "+webtest.LimitByTenant)
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	s.Call("PUT /api/v1/processes/play/limits?key=acme", `{"concurrency":2,"rate":6000,"per_seconds":60}`, http.StatusNoContent)
	for id, tenant := range map[string]string{"a": "acme", "b": "acme", "c": "other"} {
		publishWith(s, id, `{"steps":1}`, `"meta":{"tenantId":"`+tenant+`"}`)
		s.AwaitState(id, "active")
	}
	publishWith(s, "waiter", "{}", `"meta":{"tenantId":"acme"}`)
	p := b.open(s, "job?id=waiter")
	p.see(".note", "Its key has its own limit of 2 at once")
	p.press(".note a", "busiest keys")
	p.see("tr", "acme2 at once own2 of 2")
	p.see("tr", "other1 at once 1 of 1")
	p.see(".card header", "Default: 600 in 1 min per meta.tenantId")
	p.see("tr", "acme6,000 in 1 min own")
	p.eval(element("h2", "Concurrency limit") + `.scrollIntoView(); ""`)
	p.auditBoth("limits")
}
