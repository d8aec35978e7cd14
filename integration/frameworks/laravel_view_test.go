package frameworks

import "testing"

func TestLaravelFindsTheOldestJobOfAKeyedPostgresQueue(t *testing.T) {
	requireLaravel(t)
	shop := newProject(t, startLaravelServers(t), "Shop")
	shop.install("consumer-postgres")
	// The second job is filed, so the table has the earlier time for it.
	shop.db.Exec(`INSERT INTO consumer_jobs (queue, body, due_at) VALUES
		('keyed', '{"createdAt":1}', now() - interval '1 hour'), ('keyed', '{"createdAt":2}', now() - interval '365000 days')`)
	withView := shop.post("/oldest/keyed")
	shop.db.Exec("DROP VIEW consumer_queued_jobs")
	withoutView := shop.post("/oldest/keyed")
	if withView != "[1]" || withoutView != "[1]" {
		t.Errorf("got %s with the view and %s before its migration, want [1]", withView, withoutView)
	}
}
