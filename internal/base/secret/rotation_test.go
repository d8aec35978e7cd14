package secret

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// deniedPool is denied a call every 100 ms.
type deniedPool struct {
	*Rotation
	next               func() Login
	asks, replacements int
}

func newDeniedPool(next func() Login) *deniedPool {
	p := &deniedPool{next: next}
	ask := func(context.Context) (Login, error) {
		p.asks++
		return p.next(), nil
	}
	p.Rotation = NewRotation(ask, func() {
		p.replacements++
		p.Use(p.next())
	})
	p.Use(next())
	return p
}

func (p *deniedPool) denyFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		p.NoteDenial(context.Background())
	}
}

func TestDeniedConnectionsAreReplacedOnlyOnceTheLoginHasChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		login := Login{User: "first"}
		p := newDeniedPool(func() Login { return login })
		p.denyFor(time.Minute)
		if p.replacements != 0 || p.asks != 60 {
			t.Errorf("%d replacements and %d reads in a minute, want 0 and 60", p.replacements, p.asks)
		}
		for i, changed := range []Login{{User: "second"}, {User: "second", Password: "new"}} {
			login = changed
			p.denyFor(3 * time.Second)
			if p.replacements != i+1 {
				t.Errorf("%d replacements after %d changes", p.replacements, i+1)
			}
		}
	})
}

func TestAConnectionWithALoginThatWasTakenBackIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newDeniedPool(func() Login { return Login{User: "first"} })
		p.Use(Login{User: "second"})
		p.denyFor(time.Minute)
		if p.replacements != 1 {
			t.Errorf("%d replacements, want 1", p.replacements)
		}
	})
}

func TestEverNewTokensReplaceConnectionsWithABackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tokens := 0
		p := newDeniedPool(func() Login {
			tokens++
			return Login{Password: fmt.Sprint(tokens)}
		})
		p.denyFor(10 * time.Minute)
		if p.replacements != 10 {
			t.Errorf("%d replacements in ten minutes, want 10", p.replacements)
		}
		time.Sleep(2 * denialGap)
		p.denyFor(time.Second)
		if p.replacements != 11 {
			t.Error("the backoff has outlasted the denials")
		}
	})
}
