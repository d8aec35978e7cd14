package workers

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestLibrariesFindTheMadeToken(t *testing.T) {
	eachLanguage(t, func(t *testing.T, language scaffold.Language) {
		dir, home := install(t, language), t.TempDir()
		user := []string{testenv.StateVariable + "=", "HOME=" + home}
		publish := func(env []string, url string) string {
			return execute(t, dir, `{"type":"echo"}`, "env", append(env, language.Program, "client"+language.Extension, url, "", "publish")...)
		}
		address := e2e.NewRedisLab(t, config("concurrency: 1", "{log: {}}")).Start(e2e.Stock, user, "run", "--all").AdminAddr()
		contains(t, publish(user, "http://"+address), `"process":"play"`)
		contains(t, publish([]string{testenv.StateVariable + "=" + home + "/.local/state"}, "http://"+address), `"process":"play"`)
		contains(t, publish([]string{testenv.StateVariable + "=" + t.TempDir()}, "http://"+address), `["ApiError",401,`, "set admin.token")

		echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = fmt.Fprintf(w, `{"detail":"got (%s)"}`, r.Header.Get("Authorization"))
		}))
		defer echo.Close()
		contains(t, publish(user, strings.Replace(echo.URL, "127.0.0.1", "localhost", 1)), "got (Bearer ")
		// This address reaches the same server, but is not a loopback address.
		contains(t, publish(user, strings.Replace(echo.URL, "127.0.0.1", "0.0.0.0", 1)), "got ()")
		testenv.Must(t, os.WriteFile(filepath.Join(home, ".local/state/consumer/token"), []byte("some other secret"), 0o600))
		contains(t, publish(user, echo.URL), "got ()")
	})
}
