package frameworks

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestADjangoTaskThatIsTooLargeFails(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newestDjango.stockProject(t, "shop", newDatabase(t, testsql.Start(t, testsql.Postgres)))
	followDjangoPage(a)
	a.run("python manage.py migrate")
	shell := func(code string) string {
		return a.run("python manage.py shell -v 0 -c 'from shop.tasks import echo; " + code + "'")
	}
	id := shell(`print(echo.enqueue("x" * 17_000_000).id)`)
	host := a.start("consumer run --all")
	e2e.AwaitLog(t, Patience, host, "job.dead")
	stopGracefully(a, host)
	got := shell(`result = echo.get_result("` + id + `"); print(result.status, result.errors[0].traceback)`)
	if !strings.HasPrefix(got, "FAILED") || !strings.Contains(got, "max_size is 16777216") {
		t.Errorf("got %s", got)
	}
}
