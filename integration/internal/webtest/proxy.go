package webtest

import (
	"cmp"
	"context"
	"fmt"
	"net"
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
	BareProxy       = "location / { proxy_pass http://127.0.0.1:9090; }"
	HostWithoutPort = "location / { proxy_pass http://127.0.0.1:9090; proxy_set_header Host $host; }"
)

// AwkwardID changes if a proxy decodes or normalises the path.
const AwkwardID = "a/b//../c %2F?/logs"

// NginxRecipe returns the location block of the guide.
func NginxRecipe(t *testing.T) string {
	page, err := os.ReadFile("../../docs/guide/dashboard.md")
	testenv.Must(t, err)
	return string(regexp.MustCompile("(?s)```nginx\n(.*?)```").FindSubmatch(page)[1])
}

// StartNginx puts a location block in front of a new host with the token "key". It returns the
// host's site and nginx's address. The password file has the login user:pass.
func StartNginx(t *testing.T, location string) (*Site, string) {
	upstream := RedisLab(t, WithTracking+`admin: {token: key, listen: "127.0.0.1:0"}`).Start(e2e.Stock, nil, "serve").AdminAddr()
	return &Site{Client: Client{T: t, Base: "http://" + upstream, Token: "key"}}, NginxBefore(t, upstream, location)
}

// NginxBefore puts a location block in front of the server at upstream, and returns nginx's address.
func NginxBefore(t *testing.T, upstream, location string) string {
	nginx, _ := exec.LookPath("nginx")
	nginx, err := exec.LookPath(cmp.Or(nginx, "/usr/sbin/nginx"))
	if err != nil {
		testserver.Missing(t, "nginx", "nginx is not installed: run scripts/brokers.sh nginx")
	}
	address, dir := e2e.FreeAddress(t), t.TempDir()
	location = strings.NewReplacer("127.0.0.1:9090", upstream, "/etc/nginx", dir).Replace(location)
	testenv.Must(t, os.WriteFile(dir+"/nginx.conf", fmt.Appendf(nil, nginxConfig, address, location), 0o600))
	testenv.Must(t, os.WriteFile(dir+"/htpasswd", []byte("user:{PLAIN}pass\n"), 0o600))
	programs := testserver.Programs{Log: dir + "/log"}
	process, err := programs.Start(nginx, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	testenv.Must(t, err)
	t.Cleanup(process.Kill)
	testenv.Must(t, programs.Await(process, "nginx", func(context.Context) error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}))
	return address
}

// WithProxyToken is an admin section in which only the token staff may name a user.
const WithProxyToken = `admin:
  listen: 127.0.0.1:0
  token: key
  tokens:
    staff: {token: staff-secret, scopes: [operate], user_header: X-Forwarded-Email}
    oncall: {token: oncall-secret, scopes: [operate]}
`

// ProxyTokenSite starts the stock binary with WithProxyToken.
func ProxyTokenSite(t *testing.T) *Site {
	address := RedisLab(t, WithTracking+WithProxyToken).Start(e2e.Stock, nil, "serve").AdminAddr()
	return &Site{Client: Client{T: t, Base: "http://" + address, Token: "key"}}
}
