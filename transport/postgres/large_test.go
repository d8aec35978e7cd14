package postgres

import (
	"bytes"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

func TestALargePayloadIsSentOnlyIfItsRowLacksIt(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		p := f.openProxied(steady)
		w := f.worker(p.Driver)
		payload := `["é` + strings.Repeat("x", 1<<20) + `"]`
		for _, c := range []struct {
			name   string
			change func(*core.Job)
			isSent bool
		}{
			{name: "nothing", change: func(*core.Job) {}},
			{name: "the row", isSent: true, change: func(*core.Job) { f.exec(`UPDATE {schema}.consumer_jobs SET body = ' '::bytea || body`) }},
			{name: "a byte of the payload", isSent: true, change: func(job *core.Job) { job.Payload[10] = 'y' }},
			{name: "the whole payload", isSent: true, change: func(job *core.Job) { job.Payload = bytes.ToUpper(job.Payload) }},
		} {
			f.insert("now()", `{"meta":{"payload":{}}, "payload": `+payload+`,"jobId":"ü,\"payload\":{}","jobType":"test","other":1}`)
			death := dead(w.receive(1)[0], "failed")
			c.change(death.Dead.Job)
			before := p.proxy.Bytes(testproxy.ToServer)
			w.apply(death)
			sent := p.proxy.Bytes(testproxy.ToServer) - before
			if c.isSent != (sent > int64(len(payload))) {
				t.Errorf("after a change of %s, the dead letter has taken %d bytes", c.name, sent)
			}
			var stored []byte
			testenv.Must(t, pgsql.Run(t.Context(), f.db, pgsql.Exec(`DELETE FROM {schema}.consumer_dead_jobs RETURNING record`).Into(&stored)))
			if want := deadletter.Append(nil, death.Dead); !bytes.Equal(stored, want) {
				t.Errorf("after a change of %s, the record has %d bytes and starts with %.80s; want %d and %.80s", c.name, len(stored), stored, len(want), want)
			}
		}
	})
}
