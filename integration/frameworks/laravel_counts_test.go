package frameworks

import (
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestLaravelCountsListsAndClearsPlainAndKeyedQueues(t *testing.T) {
	eachHostedLaravel(t, func(t *testing.T, shop *project) {
		shop.write("consumer.yaml", `processes:
  plain: {queue: plain}
  fair: {queue: fair, fair_by: payload.keys.account}
  ordered: {queue: ordered, ordering: key, order_by: payload.keys.account, retry_order: strict}
`)
		queues := []string{"plain", "fair", "ordered"}
		host := shop.start("consumer:run --workers=1 --queue=" + strings.Join(queues, ","))
		retries := map[string]string{}
		for _, queue := range queues {
			retries[queue] = shop.post("/counted/" + queue + "/retry")
			shop.expect(queue, "1 throw")
			shop.awaitCensus(queue, "size 1, pending 0/0, delayed 1/1, reserved 0/0, no oldest")
		}
		host.Signal(syscall.SIGTERM)
		host.Wait(Patience)

		for _, queue := range queues {
			refusal := shop.post("/counted/" + queue + "/broken-batch")
			if !strings.Contains(refusal, "Closure") {
				t.Errorf("%s: the batch has not thrown at its last job: %s", queue, refusal)
			}
			shop.wantCensus(queue, "size 1, pending 0/0, delayed 1/1, reserved 0/0, no oldest")

			// The host's command files its jobs, and the application does not.
			shop.run(`php artisan consumer publish --type=entry --count=2 --payload='{"keys":{"account":"b"}}' --process=` + queue)
			shop.post("/counted/" + queue + "/batch")
			shop.wantCensus(queue, "size 6, pending 4/4, delayed 2/2, reserved 0/0, an oldest")

			// The notice of the cancellation is a pending job.
			shop.run("php artisan consumer jobs cancel " + retries[queue])
			shop.wantCensus(queue, "size 6, pending 5/5, delayed 1/1, reserved 0/0, an oldest")

			cleared := shop.run("php artisan queue:clear --force --queue=" + queue)
			if !strings.Contains(cleared, "Cleared 6 jobs") {
				t.Errorf("%s: queue:clear prints %q", queue, cleared)
			}
			shop.wantCensus(queue, "size 0, pending 0/0, delayed 0/0, reserved 0/0, no oldest")
		}
	})
}

// wantCensus takes the number of counted and of listed jobs in each state.
func (p *project) wantCensus(queue, want string) {
	p.t.Helper()
	got := p.post("/counted/" + queue)
	if got != want {
		p.t.Errorf("%s: got %s\nwant %s", queue, got, want)
	}
}

func (p *project) awaitCensus(queue, want string) {
	p.t.Helper()
	e2e.Eventually(p.t, Patience, queue+" has "+want, func() bool { return p.post("/counted/"+queue) == want })
}
