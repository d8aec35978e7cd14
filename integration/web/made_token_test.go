package web

import (
	"bufio"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/creack/pty"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/processes/admin"
)

// expectClosed checks that nobody reads, publishes or purges without a token.
func expectClosed(t *testing.T, base string) {
	t.Helper()
	anonymous := webtest.Client{T: t, Base: base}
	for _, route := range []string{"GET /api/v1/jobs", "POST /api/v1/jobs", "POST " + webtest.DeadPath + "/purge", "GET /kue/stats"} {
		if detail := anonymous.Call(route, "", http.StatusUnauthorized); !strings.Contains(detail, "admin.token") {
			t.Errorf("%s does not name the setting: %s", route, detail)
		}
	}
}

// hostLab has a host's config that sets nothing but addresses.
func hostLab(t *testing.T) (lab *e2e.Lab, address string) {
	address = e2e.FreeAddress(t)
	return webtest.RedisLab(t, webtest.WithTracking+`handlers: {"*": {log: {}}}`+"\n"+`admin: {listen: "`+address+`"}`), address
}

func TestWithoutAConfiguredTokenNobodyGetsInThroughAPlainProxy(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	lab, address := hostLab(t)
	lab.Start(e2e.Stock, nil, "run", "--all").AdminAddr()
	embedded := webtest.NewSite(t).Server.Listener.Addr().String()
	for upstream, prefix := range map[string]string{address: "", embedded: webtest.Prefix} {
		proxy := webtest.NginxBefore(t, upstream, webtest.BareProxy)
		expectClosed(t, "http://"+upstream+prefix)
		expectClosed(t, "http://"+proxy+prefix)
		webtest.Local(t, proxy+prefix).Call("GET /api/v1/jobs", "", http.StatusOK)
	}
}

func TestCommandsOfTheSameUserFindTheMadeTokenAndNoLogHasIt(t *testing.T) {
	t.Parallel()
	lab, address := hostLab(t)
	home := t.TempDir()
	user := []string{testenv.StateVariable + "=", "HOME=" + home}
	host := lab.Start(e2e.Stock, user, "run", "--all", "--log-level=debug")
	e2e.AwaitReadiness(t, address, http.StatusOK, webtest.Patience)
	expectClosed(t, "http://"+address)
	for _, path := range []string{"/livez", "/readyz", "/metrics", "/"} {
		webtest.Client{T: t, Base: "http://" + address}.Call("GET "+path, "", http.StatusOK)
	}

	restart := lab.Start(e2e.Stock, user, "restart", "--process=play")
	if code := restart.Wait(webtest.Patience); code != 0 {
		t.Errorf("the same user's command ended with %d: %s", code, restart.Stderr.String())
	}
	stranger := lab.Start(e2e.Stock, []string{testenv.StateVariable + "=", "HOME=" + t.TempDir()}, "restart", "--process=play")
	if code := stranger.Wait(webtest.Patience); code == 0 || !strings.Contains(stranger.Stderr.String(), "set admin.token") {
		t.Errorf("a command with another home ended with %d: %s", code, stranger.Stderr.String())
	}

	host.Stop(webtest.Patience)
	file := filepath.Join(home, ".local/state/consumer/token")
	token, err := os.ReadFile(file)
	testenv.Must(t, err)
	output := host.Stdout.String() + host.Stderr.String() + restart.Stdout.String() + restart.Stderr.String()
	if strings.Contains(output, strings.TrimSpace(string(token))) || !strings.Contains(output, file) {
		t.Errorf("want the name of the file without its token:\n%s", output)
	}
}

func TestJobsRunIfTheMadeTokenCannotBeStored(t *testing.T) {
	t.Parallel()
	lab, address := hostLab(t)
	host := lab.Start(e2e.Stock, []string{testenv.StateVariable + "=", "HOME=" + lab.ConfigFile}, "run", "--all")
	e2e.AwaitReadiness(t, address, http.StatusOK, webtest.Patience)
	expectClosed(t, "http://"+address)
	if code, _, stderr := lab.Run(e2e.Stock, "publish", "--process=play", "--type=mail", "--wait"); code != 0 {
		t.Errorf("the job has not run: %d %s", code, stderr)
	}
	e2e.AwaitLog(t, webtest.Patience, host, "admin.token_not_stored")
}

// It replaces os.Stderr, so it does not run in parallel.
func TestAMountedHandlerPrintsTheEndOfItsSignInLink(t *testing.T) {
	lab := webtest.RedisLab(t, "")
	screen, device, err := pty.Open()
	testenv.Must(t, err)
	defer screen.Close()
	stderr := os.Stderr
	os.Stderr = device
	defer func() { os.Stderr = stderr }()
	webtest.StartSite(t, lab, admin.HandlerOptions{})
	testenv.Must(t, device.Close())
	line, _ := bufio.NewReader(screen).ReadString('\n')
	if !strings.Contains(line, " "+webtest.Prefix+"/#token="+e2e.MadeToken()+" ") {
		t.Errorf("the terminal shows %q", line)
	}
}

func TestTheDemoPrintsItsSignInLinkOnlyToATerminal(t *testing.T) {
	t.Parallel()
	lab := e2e.NewBareLab(t, nil)
	terminal := lab.StartTerminal(24, 200, nil, "demo", "--ui", "--listen=127.0.0.1:0")
	terminal.Shows(webtest.Patience, "Ctrl-C")
	link := regexp.MustCompile(`(http://\S+)/#token=(\S+)`).FindStringSubmatch(terminal.Stdout.String())
	if link == nil {
		t.Fatalf("there is no link in: %s", terminal.Stdout.String())
	}
	expectClosed(t, link[1])
	webtest.Client{T: t, Base: link[1], Token: link[2]}.Call("GET /api/v1/jobs", "", http.StatusOK)
	terminal.Kill()

	piped := lab.Start(e2e.Stock, nil, "demo", "--ui", "--listen=127.0.0.1:0")
	e2e.Eventually(t, webtest.Patience, "the demo runs", func() bool { return strings.Contains(piped.Stdout.String(), "Ctrl-C") })
	if output := piped.Stdout.String() + piped.Stderr.String(); strings.Contains(output, link[2]) || !strings.Contains(output, "consumer/token") {
		t.Errorf("want the name of the file without its token: %s", output)
	}
}
