package features

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
)

// service is an application with the default prefixes, whose processes and job types start with its name.
type service struct {
	e2e.CLI
	addr, workflowFile string
}

func startService(t *testing.T, b e2e.Broker, name string) *service {
	l := e2e.NewAdmin(t, b)
	l.Edit("  play:\n", "  "+name+":\n", "queue: play", "queue: "+name)
	l.Edit("processes:\n", fmt.Sprintf("processes:\n  %s-mail: {transport: %s, queue: %[1]s-mail}\n", name, b.Transport()))
	l.Append(fmt.Sprintf("state: {transport: %s}\ntracking: {transport: %[1]s}\n", b.Transport()))
	l.Append(fmt.Sprintf("schedules:\n  cleanup: {every: 1s, process: %s, type: play.%[1]s}\n", name))
	s := &service{CLI: e2e.CLI{Lab: l, Binary: e2e.Worker}, workflowFile: filepath.Join(t.TempDir(), "order.yaml")}
	testenv.Must(t, os.WriteFile(s.workflowFile, fmt.Appendf(nil, "id: order-7\nsteps:\n  pay: {process: %s, type: play.%[1]s}\n", name), 0o600))
	s.addr = s.Work().AdminAddr()
	return s
}

func (s *service) ticks() []string {
	return slices.DeleteFunc(s.RunIDs(), func(id string) bool { return !strings.HasPrefix(id, "sched_cleanup") })
}

func TestTwoServicesShareTheirStores(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		shop, crm := startService(t, b, "shop"), startService(t, b, "crm")
		t.Run("each gets all its ticks", func(t *testing.T) {
			e2e.Eventually(t, limit, "both have begun", func() bool { return len(shop.ticks()) > 0 && len(crm.ticks()) > 0 })
			var want []string
			for i := range 6 {
				want = append(want, schedule.Schedule{Name: "cleanup"}.JobID(time.Now().Add(time.Duration(i+1)*time.Second)))
			}
			shop.AwaitSuccess(limit, want...)
			crm.AwaitSuccess(limit, want...)
		})

		shop.Command("workflows", "submit", shop.workflowFile)
		t.Run("a taken workflow id is an error", func(t *testing.T) {
			code, _, stderr := crm.Run(crm.Binary, "workflows", "submit", crm.workflowFile)
			if code == 0 || !strings.Contains(stderr, "is taken by a workflow with another name or other steps") {
				t.Errorf("exit code %d: %s", code, stderr)
			}
		})

		id := shop.Command("publish", "--process=shop", "--type=play.shop", `--payload={"of":"shop"}`)
		mail := crm.Command("publish", "--process=crm-mail", "--type=play.crm", "--delay=1h")
		shop.Command("schedules", "create", "report", "--cron=@daily", "--process=shop", "--type=play.shop")
		shop.AwaitState("complete", id)
		t.Run("an API serves its own processes", func(t *testing.T) { wantOnlyOwn(t, shop, crm, id, mail) })
	}, "Redis", "PostgreSQL")
}

func wantOnlyOwn(t *testing.T, shop, crm *service, shopJob, crmJob string) {
	get := func(s *service, path string) (int, string) { return e2e.Get(s.addr, "/api/v1"+path) }
	for _, path := range []string{"/jobs/" + shopJob, "/jobs/" + shopJob + "/logs", "/workflows/order-7", "/workflows/order-7/steps", "/schedules/report"} {
		own, _ := get(shop, path)
		other, body := get(crm, path)
		if own != http.StatusOK || other != http.StatusNotFound {
			t.Errorf("%s: the owner answers %d, and the other %d: %s", path, own, other, body)
		}
	}
	for path, mark := range map[string]string{
		"/jobs?limit=1000": shopJob, "/jobs?process=shop&limit=1000": shopJob, "/jobs?q=shop&limit=1000": shopJob, "/jobs?where=payload.of=shop": shopJob,
		"/job-types": "play.shop", "/workflows": "order-7", "/schedules": "report",
	} {
		_, own := get(shop, path)
		_, other := get(crm, path)
		if !strings.Contains(own, mark) || strings.Contains(other, mark) {
			t.Errorf("%s: the owner answers %s, and the other %s", path, own, other)
		}
	}
	_, listed := get(crm, "/jobs?limit=1000")
	if strings.Contains(listed, "shop") {
		t.Errorf("the list has a job of the other service: %s", listed)
	}
	_, counts := get(shop, "/job-counts")
	if !strings.Contains(listed, crmJob) || !strings.Contains(listed, "sched_cleanup") || !strings.Contains(counts, `"delayed":0`) {
		t.Errorf("the list of both processes is %s, and the other's counts are %s", listed, counts)
	}
}
