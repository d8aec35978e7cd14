package browser

import (
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
)

func (b browser) testSignInLink(t *testing.T) {
	address := e2e.FreeAddress(t)
	lab := webtest.RedisLab(t, webtest.WithTracking+`admin: {listen: "`+address+`"}`)
	terminal := lab.StartTerminal(24, 200, nil, "serve")
	terminal.Shows(webtest.Patience, "admin.listening")
	p := b.openURL(t, regexp.MustCompile(`http://\S+#token=\S+`).FindString(terminal.Stdout.String()))
	p.see(".dot", "Live")
	if url := p.eval("location.href"); url != "http://"+address+"/#/" {
		t.Errorf("the address bar shows %s", url)
	}

	terminal.Signal(syscall.SIGTERM)
	terminal.Wait(webtest.Patience)
	p.see(".alert", "Connection lost")
	lab.Start(e2e.Stock, nil, "serve")
	p.see(".dot", "Live")
	p.reload()
	p.see("h1", "Overview")
}

func (b browser) testSignInLinkInAnOpenTab(t *testing.T) {
	var urlHadToken atomic.Bool
	s := webtest.NewSite(t).Behind(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.Contains(r.RequestURI+r.Referer(), e2e.MadeToken()) {
			urlHadToken.Store(true)
		}
		next.ServeHTTP(w, r)
	})
	p := b.openURL(t, s.Base+"/#token=outdated")
	p.see(".login", "~/.local/state/consumer/token")
	p.checkAccessibility("login")
	p.eval("location.href = " + webtest.Encode(s.Base+"/#token="+e2e.MadeToken()))
	p.see(".dot", "Live")
	p.until(`location.hash === "#/"`)
	if urlHadToken.Load() {
		t.Error("an access log would have the token")
	}
}
