package admin_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/processes/admin"
)

func named(name string, scope admin.Scope, processes ...string) admin.Token {
	return admin.Token{Name: name, Secret: name + "-secret", Scopes: []admin.Scope{scope}, Processes: processes}
}

func TestATokenForSomeProcessesProtectsMetricsAndProbes(t *testing.T) {
	host := &fixedHost{}
	host.set(processes.ProcessStatus{Name: "orders", Ready: true}, processes.ProcessStatus{Name: "payroll", NeedsRestart: true})
	metrics := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	open := serve(t, admin.Config{Metrics: metrics, Tokens: admin.NewTokens(named("shop", admin.ScopePublish))}, host)
	address := serve(t, admin.Config{Metrics: metrics, Tokens: admin.NewTokens(
		named("shop", admin.ScopePublish), named("team", admin.ScopeRead, "orders"), named("all", admin.ScopeRead),
	)}, host)
	for _, c := range []struct {
		address, token  string
		metrics         int
		orders, payroll bool
	}{
		{open, "", 200, true, true},
		{address, "", 401, false, false},
		{address, "shop-secret", 403, false, false},
		{address, "team-secret", 403, true, false},
		{address, "all-secret", 200, true, true},
	} {
		status, _, _ := get(t, c.address+"/metrics", c.token)
		readyStatus, _, ready := get(t, c.address+"/readyz", c.token)
		liveStatus, _, live := get(t, c.address+"/livez", c.token)
		shown := fmt.Sprint(ready, live)
		if status != c.metrics || readyStatus != 503 || liveStatus != 503 ||
			strings.Contains(shown, "orders") != c.orders || strings.Contains(shown, "payroll") != c.payroll {
			t.Errorf("%+v: %d, %d, %d, %s", c, status, readyStatus, liveStatus, shown)
		}
	}
}

// pausingHost blocks a pause until its request ends or it is released.
type pausingHost struct {
	fixedHost
	entered chan context.Context
	release chan struct{}
}

func (h *pausingHost) Pause(ctx context.Context, _ string) error {
	h.entered <- ctx
	select {
	case <-ctx.Done():
	case <-h.release:
	}
	return ctx.Err()
}

func TestReplacingTokensEndsOnlyTheRequestsOfThoseThatChanged(t *testing.T) {
	host := &pausingHost{entered: make(chan context.Context), release: make(chan struct{})}
	host.set(processes.ProcessStatus{Name: "p"})
	stays, goes, shrinks := named("stays", admin.ScopeOperate), named("goes", admin.ScopeOperate), named("shrinks", admin.ScopeOperate)
	server, err := admin.Listen(admin.Config{Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler), Tokens: admin.NewTokens(stays, goes, shrinks)}, host)
	if err != nil {
		t.Fatal(err)
	}
	served, address := make(chan error), "http://"+server.Addr()+"/api/v1/processes"
	go func() { served <- server.Serve(t.Context()) }()
	t.Cleanup(func() { <-served })
	requests, statuses := map[string]context.Context{}, make(chan int)
	for _, token := range []admin.Token{stays, goes, shrinks} {
		go func() {
			status, _ := send(t, "POST", address+"/p/pause", map[string]string{"Authorization": "Bearer " + token.Secret})
			statuses <- status
		}()
		requests[token.Name] = <-host.entered
	}

	if server.SetTokens(stays.Secret, admin.NewTokens(stays)) == nil {
		t.Error("a repeated secret was accepted")
	}
	if err := server.SetTokens("", admin.NewTokens(stays, named("shrinks", admin.ScopeOperate, "other"))); err != nil {
		t.Fatal(err)
	}
	server.SetToken("main")
	<-requests["goes"].Done()
	<-requests["shrinks"].Done()
	<-statuses
	<-statuses
	close(host.release)
	status := <-statuses
	if status != 200 {
		t.Errorf("the request of the unchanged token ended with %d", status)
	}
	for token, want := range map[string]int{"main": 200, stays.Secret: 200, goes.Secret: 401, shrinks.Secret: 403, "": 401} {
		got, _, _ := get(t, address+"/p", token)
		if got != want {
			t.Errorf("%q: got %d, want %d", token, got, want)
		}
	}
}

func TestListenRejectsAnInvalidToken(t *testing.T) {
	_, err := admin.Listen(admin.Config{Listen: "127.0.0.1:0", Tokens: admin.NewTokens(named("shop", "write"))}, &fixedHost{})
	if !setuperr.Is(err) || !strings.Contains(err.Error(), `admin token "shop": Scopes has the unknown scope "write"`) {
		t.Errorf("got %v", err)
	}
}
