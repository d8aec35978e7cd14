package browser

import (
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
)

// All tabs of a browser share six connections to a host.
func (b browser) testMoreTabsThanConnections(t *testing.T) {
	s := webtest.NewSite(t)
	s.Run("j", "mail", webtest.Script{Steps: 2}, "active")
	var tabs []page
	for range 7 {
		tab := b
		ctx, closeTab := chromedp.NewContext(b.ctx)
		t.Cleanup(closeTab)
		tab.ctx = ctx
		// A tab with the focus stays visible behind the others.
		_, err := chromedp.Call(ctx, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true})
		testenv.Must(t, err)
		p := tab.open(s, "job?id=j")
		p.see(".muted", "No log lines")
		tabs = append(tabs, p)
	}
	s.Steps <- struct{}{}
	for _, p := range tabs {
		p.see(".log", "step 1")
		p.see(".dot", "Live")
	}
}
