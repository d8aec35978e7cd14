//go:build browser

package web

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func (b browser) testBehindNginx(t *testing.T) {
	for name, c := range map[string]struct{ path, location string }{
		"Bare":            {"", bareProxy},
		"HostWithoutPort": {"", hostWithoutPort},
		"DecodedSubPath":  {"/jobs", "location /jobs/ { proxy_pass http://127.0.0.1:9090/; }"},
		"Recipe":          {"/jobs", nginxRecipe(t)},
	} {
		t.Run(name, func(t *testing.T) {
			s, address := startNginx(t, c.location)
			s.run(awkwardID, "mail", script{}, "delayed")
			// Browsers treat 127.0.0.1 like HTTPS, so the test needs a name.
			base := strings.Replace(address, "127.0.0.1", "jobs.test", 1) + c.path
			page{b, t}.do(chromedp.Navigate("http://user:pass@"+base+"/"), chromedp.Navigate("about:blank")) // logs in to nginx
			p := b.open(s.at("http://"+base), "jobs")
			p.keys("[name=token]", "", "ke\r")
			p.see(".alert", "The token is not correct")
			p.keys("[name=token]", "", "y\r")
			p.press("td a", "mail")
			p.see(".muted", "No log lines")
			p.press("button", "Cancel job")
			p.see(".summary .badge", "Discarded")
		})
	}
}
