package integration

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/pgsql/pgmigrate"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestAContainerThatIsStartedAgainKeepsItsAddress(t *testing.T) {
	t.Parallel()
	requireContainers(t)
	for kind, s := range specs {
		t.Run(s.name, func(t *testing.T) {
			testenv.Transport(t, s.word)
			t.Parallel()
			url := forTest(t, kind, []Option{Image(s.image)})
			docker(t, "restart", "--time=0", containerAt(t, url))
			e2e.Eventually(t, startLimit, url+" answers again", func() bool {
				_, err := s.ask(t.Context(), url)
				return err == nil
			})
		})
	}
}

// TestPackagesShareABroker runs itself twice as go test runs two packages: one after the
// other, by the same process.
func TestPackagesShareABroker(t *testing.T) {
	if os.Getenv("SHARE") != "" {
		fmt.Println("broker", Redis(t, Image(redisSpec.image), Shared()))
		return
	}
	t.Parallel()
	requireContainers(t)
	run := `"$0" -test.v -test.run='^TestPackagesShareABroker$'`
	goTest := exec.Command("sh", "-c", run+" && "+run+"; cat", os.Args[0])
	goTest.Env = append(os.Environ(), "SHARE=yes", "TESTCONTAINERS_RYUK_DISABLED=true")
	goOn, err := goTest.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	var out e2e.Buffer
	goTest.Stdout, goTest.Stderr = &out, &out
	if err := goTest.Start(); err != nil {
		t.Fatal(err)
	}
	var urls []string
	e2e.Eventually(t, time.Minute, "two packages have a broker", func() bool {
		urls = regexp.MustCompile(`(?m)^broker .*`).FindAllString(out.String(), -1)
		return len(urls) == 2
	})
	if urls[0] != urls[1] {
		t.Errorf("the packages had two: %q", urls)
	}
	container := containerAt(t, urls[1])
	goOn.Close()
	goTest.Wait()
	e2e.Eventually(t, 30*time.Second, "the shared container is gone", func() bool {
		return len(docker(t, "ps", "--all", "--quiet", "--filter", "id="+container)) == 0
	})
}

func TestWhatIsAskedForIsTakenOrFails(t *testing.T) {
	testenv.Full(t)
	t.Setenv("CONSUMER_IT_KAFKA_URL", "kafka://user:secret@"+e2e.FreeAddress(t))
	broker, err := Start(t.Context(), KindKafka)
	if err != nil {
		t.Fatal(err)
	}
	if broker.URL != os.Getenv("CONSUMER_IT_KAFKA_URL") || strings.Contains(broker.Used, "secret") {
		t.Errorf("the address in the environment became %+v", broker)
	}
	t.Setenv("CONSUMER_IT_REDIS_IMAGE", "consumer/no-such-image:0")
	if broker, err := Start(t.Context(), KindRedis); err == nil || errors.Is(err, ErrNone) {
		t.Errorf("an image that does not exist gave %+v, %v", broker, err)
	}
}

func TestPostgresHasTheTablesOfTheTransportAndTheStores(t *testing.T) {
	testenv.Full(t)
	server := testsql.Start(t, testsql.Postgres)
	for _, given := range []string{"", server.Empty(t).URL} {
		t.Setenv("CONSUMER_IT_POSTGRES_URL", given)
		url := Postgres(t)
		missing, err := pgmigrate.Migrate(t.Context(), testsql.OpenTables(t, url))
		if len(missing) > 0 || err != nil || (given != "" && url != given) {
			t.Errorf("with the address %q, %s lacked the migrations %q: %v", given, url, missing, err)
		}
	}
}

// containerAt is the container that is published at a URL's port.
func containerAt(t *testing.T, url string) string {
	t.Helper()
	port := regexp.MustCompile(`:(\d+)(/|$)`).FindStringSubmatch(url)
	found := docker(t, "ps", "--quiet", "--filter", "publish="+port[1])
	if len(found) != 1 {
		t.Fatalf("%s is published by containers %v, not by one", url, found)
	}
	return found[0]
}
