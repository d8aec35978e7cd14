package web

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// nginxConfig runs one process that writes only to its own directory.
const nginxConfig = `
daemon off;
master_process off;
pid nginx.pid;
error_log stderr;
events {}
http {
	access_log off;
	client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
	server { listen %s; %s }
}`

// These locations give the host a Host header that differs from the browser's origin.
const (
	bareProxy       = "location / { proxy_pass http://127.0.0.1:9090; }"
	hostWithoutPort = "location / { proxy_pass http://127.0.0.1:9090; proxy_set_header Host $host; }"
)

// awkwardID changes if a proxy decodes or normalises the path.
const awkwardID = "a/b//../c %2F?/logs"

func nginxRecipe(t *testing.T) string {
	page, err := os.ReadFile("../../docs/guide/dashboard.md")
	must(t, err)
	return string(regexp.MustCompile("(?s)```nginx\n(.*?)```").FindSubmatch(page)[1])
}

// startNginx puts a location block in front of a new host with the token "key". It returns the
// host's site and nginx's address. The password file has the login user:pass.
func startNginx(t *testing.T, location string) (*site, string) {
	nginx, _ := exec.LookPath("nginx")
	nginx, err := exec.LookPath(cmp.Or(nginx, "/usr/sbin/nginx"))
	if err != nil {
		testserver.Missing(t, "nginx", "nginx is not installed: run scripts/brokers.sh nginx")
	}
	lab := redisLab(t, withTracking+`admin: {token: key, listen: "127.0.0.1:0"}`)
	upstream, address, dir := lab.Start(e2e.Stock, nil, "serve").AdminAddr(), e2e.FreeAddress(t), t.TempDir()
	location = strings.NewReplacer("127.0.0.1:9090", upstream, "/etc/nginx", dir).Replace(location)
	must(t, os.WriteFile(dir+"/nginx.conf", fmt.Appendf(nil, nginxConfig, address, location), 0o600))
	must(t, os.WriteFile(dir+"/htpasswd", []byte("user:{PLAIN}pass\n"), 0o600))
	programs := testserver.Programs{Log: dir + "/log"}
	process, err := programs.Start(nginx, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	must(t, err)
	t.Cleanup(process.Kill)
	must(t, programs.Await(process, "nginx", func(context.Context) error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}))
	return &site{client: client{t: t, base: "http://" + upstream, token: "key"}}, address
}

func TestNginxRecipeServesTheAPI(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	s, address := startNginx(t, nginxRecipe(t))
	proxy, token := client{t: t, base: "http://user:pass@" + address + "/jobs"}, []string{"X-Consumer-Token", "key"}
	events := proxy.events("/api/v1/events?job="+url.QueryEscape(awkwardID), token...)
	s.run(awkwardID, "mail", script{}, "delayed")
	if event := events(); event["event"] != "enqueue" {
		t.Errorf("the first event is %v", event)
	}
	cancel := "POST /api/v1/jobs/" + url.PathEscape(awkwardID) + "/cancel"
	proxy.call(cancel, "", 401)
	proxy.call(cancel, "", 403, append(token, "Origin", "http://other.test")...)
	preflight := proxy.send("OPTIONS /api/v1/jobs", "", "Origin", "http://other.test", "Access-Control-Request-Headers", "x-consumer-origin")
	proxy.read(preflight)
	if preflight.StatusCode < 400 {
		t.Errorf("a preflight of another origin got %s", preflight.Status)
	}
	proxy.call(cancel, "", 204, append(token, "Origin", "http://"+address)...)
	s.awaitState(awkwardID, "discarded")
}

func TestProxyThatRewritesHostAdmitsNoOtherOriginOrMissingToken(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, location := range map[string]string{"Bare": bareProxy, "HostWithoutPort": hostWithoutPort} {
		t.Run(name, func(t *testing.T) {
			s, address := startNginx(t, location)
			s.run("a", "mail", script{}, "delayed")
			const cancel = "POST /api/v1/jobs/a/cancel"
			own := "http://" + address
			anonymous, proxy := client{t: t, base: own}, client{t: t, base: own, token: "key"}
			anonymous.call(cancel, "", 401)
			anonymous.call(cancel, "", 403, "Origin", own, "X-Consumer-Origin", own)
			proxy.call(cancel, "", 403, "Origin", "http://other.test")
			proxy.call(cancel, "", 403, "Origin", "http://other.test", "X-Consumer-Origin", own)
			s.expect("GET /api/v1/jobs/a", "", `{"state":"delayed"}`)
			proxy.call(cancel, "", 204, "Origin", own, "X-Consumer-Origin", own)
		})
	}
}
