package web

import (
	"errors"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/processes/admin"
)

func TestLargeListingsAreComplete(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	s := webtest.StartSite(t, webtest.RedisLab(t, "\ntracking: {transport: redis, max_value_size: 1MiB}"), admin.HandlerOptions{})
	var ids []string
	for i := range 100 {
		ids = append(ids, strconv.Itoa(i))
		size := 1
		if i/6 == 2 { // these fill a chunk
			size = 900_000
		}
		s.Call("POST /api/v1/jobs", webtest.Encode(object{"id": ids[i], "type": "big", "delay_ms": 3600000, "payload": []string{strings.Repeat("x", size)}}), 201)
	}
	s.Await("/api/v1/job-counts", `{"delayed":100}`)
	check := func(path, key string, jobs []object, want []string) {
		t.Helper()
		if !slices.EqualFunc(jobs, want, func(job object, id string) bool { return job[key] == id }) {
			t.Errorf("%s: got %d jobs, want %v", path, len(jobs), want)
		}
	}
	for _, path := range []string{"/api/v1/jobs?order=asc&limit=70", "/api/v1/jobs?order=asc&limit=70&q=big"} {
		cursor := ""
		for want := range slices.Chunk(ids, 70) {
			page := webtest.Decode[struct {
				Items []object
				Next  string `json:"next_cursor"`
			}](t, s.Call("GET "+path+"&cursor="+cursor, "", 200))
			check(path, "id", page.Items, want)
			cursor = page.Next
		}
	}
	for _, path := range []string{"/kue/jobs/10..89", "/kue/jobs/delayed/10..89"} {
		check(path, "job_id", webtest.Decode[[]object](t, s.Call("GET "+path, "", 200)), ids[10:90])
	}
	if found := webtest.Decode[[]int](t, s.Call("GET /kue/job/search?q=big", "", 200)); len(found) != len(ids) {
		t.Errorf("the search found %d jobs", len(found))
	}
}

func TestPublishAcceptsJobsUpToMaxSize(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	lab := webtest.RedisLab(t, "  small: {transport: redis, queue: small, max_size: 1MiB, enabled: false}")
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	job := func(members string, size int) string {
		return `{"type":"t",` + members + `:["` + strings.Repeat("x", size) + `"]}`
	}
	const fits, exceeds = 16<<20 - 1000, 16 << 20
	s.Call("POST /api/v1/jobs", job(`"delay_ms":3600000,"payload"`, fits), 201)
	s.Call(batchRoute, `{"jobs":[`+job(`"delay_ms":3600000,"payload"`, 2<<20)+`]}`, 200)
	s.Call("POST /kue/job", job(`"delay":3600000,"data"`, 2<<20), 200)
	for _, body := range []string{job(`"payload"`, exceeds), job(`"process":"small","payload"`, 2<<20)} {
		reply := s.Call("POST /api/v1/jobs", body, 413)
		if !strings.Contains(reply, "max_size of process") {
			t.Errorf("the reply does not name the process's limit: %s", reply)
		}
	}
}

func TestErrorsDoNotGrowWithTheRequest(t *testing.T) {
	t.Parallel()
	s := webtest.NewSite(t)
	long := strings.Repeat("x", 200_000)
	for body, status := range map[string]int{
		`{"ids":[` + strings.Repeat("1,", 1000) + `1]}`:    422,
		`{"ids":[` + strings.Repeat("1,", 500_000) + `1]}`: 400,
		`{"` + long + `":1}`:                               422,
		`{"since":"` + long + `"}`:                         400,
	} {
		if got := s.Call("POST "+webtest.DeadPath+"/purge", body, status); len(got) > 8<<10 {
			t.Errorf("%.20s: the reply has %d bytes", body, len(got))
		}
	}
}

func TestConcurrentListingsOfLargeJobsStayBelow150MiB(t *testing.T) {
	testenv.Full(t)
	if runtime.GOOS != "linux" {
		t.Skip("reads /proc")
	}
	t.Parallel()
	const jobs, size, limitKiB = 1000, 60_000, 150 << 10
	s := webtest.StartSite(t, webtest.RedisLab(t, webtest.WithTracking), admin.HandlerOptions{})
	for range jobs {
		s.Call("POST /api/v1/jobs", `{"type":"big","payload":{"fail":"no","filler":"`+strings.Repeat("x", size)+`"}}`, 201)
	}
	s.Await("/api/v1/job-counts", webtest.Encode(object{"dead": jobs}))
	server := s.Lab.Start(e2e.Stock, nil, "serve", "--listen=127.0.0.1:0")
	base := "http://" + server.AdminAddr()
	for path, minBytes := range map[string]int64{
		"/api/v1/jobs?limit=1000": jobs * size, "/api/v1/jobs?limit=1000&q=big": jobs * size, "/kue/jobs/0..999": jobs * size,
		webtest.DeadPath + "?limit=1000": jobs,
	} {
		var requests sync.WaitGroup
		for range 3 {
			requests.Go(func() {
				if n, err := download(base + path); err != nil || n < minBytes {
					t.Errorf("%s: read %d bytes: %v", path, n, err)
				}
			})
		}
		requests.Wait()
	}
	var dryRuns sync.WaitGroup
	for i := range 24 {
		dryRuns.Go(func() {
			url := base + webtest.DeadPath + []string{"/purge", "/replay"}[i%2]
			response, err := e2e.SignedIn.Post(url, "application/json", strings.NewReader(`{"all":true,"dry_run":true}`))
			if err != nil {
				t.Error(err)
				return
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusTooManyRequests {
				t.Errorf("%s: %s", url, response.Status)
			}
		})
	}
	dryRuns.Wait()
	peak := e2e.PeakKiB(server.Cmd.Process.Pid)
	t.Logf("peak memory: %d MiB", peak>>10)
	if peak == 0 || peak >= limitKiB {
		t.Errorf("want a peak below %d MiB", limitKiB>>10)
	}
}

// download returns the size of a successful reply.
func download(url string) (int64, error) {
	response, err := e2e.SignedIn.Get(url)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return 0, errors.New(response.Status)
	}
	return io.Copy(io.Discard, response.Body)
}
