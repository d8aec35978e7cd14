package app

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/goconsumer/consumer/internal/base/usertoken"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops/observe"
)

// AskHost calls a route of the REST API at the config's admin address and decodes the answer.
func (p *Program) AskHost(ctx context.Context, cfg *config.Config, method, route string, answer any) error {
	return p.SendToHost(ctx, cfg, method, route, nil, answer)
}

// SendToHost is AskHost with a body in JSON.
func (p *Program) SendToHost(ctx context.Context, cfg *config.Config, method, route string, content []byte, answer any) error {
	if p.View != nil {
		return UsageErrorf("--url reaches no single host: use a config with its admin address")
	}
	if cfg.Admin == nil {
		return &ExitError{ExitConfig, fmt.Errorf("%s has no admin address, which this command needs to reach the host; add admin: {listen: \"127.0.0.1:9090\"} and restart it", cfg.Path)}
	}
	if cfg.Admin.Token == "" && cfg.Admin.HasToken() {
		return &ExitError{ExitConfig, fmt.Errorf("%s has no admin.token, which this command needs to reach the host; add one and reload the host", cfg.Path)}
	}
	address := observe.AdminAddress(cfg.Admin.Listen)
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address+"/api/v1"+route, bytes.NewReader(content))
	if err != nil {
		return err
	}
	if content != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	if token := cmp.Or(cfg.Admin.Token, usertoken.For(address)); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	// Unlike the default transport, this one ignores HTTP_PROXY.
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err // It lacks the method and URL.
	}
	if err != nil {
		return fmt.Errorf("cannot reach a host at %s (%w); start one with %s run", address, err, p.Opts.Name)
	}
	defer func() { _ = response.Body.Close() }()
	body := json.NewDecoder(io.LimitReader(response.Body, 16<<20))
	if response.StatusCode != http.StatusOK {
		var problem struct {
			Detail string `json:"detail"`
		}
		// Without a readable body, the error has the HTTP status.
		_ = body.Decode(&problem)
		return fmt.Errorf("the host at %s returned: %s", address, cmp.Or(problem.Detail, response.Status))
	}
	if err := body.Decode(answer); err != nil {
		return fmt.Errorf("the host at %s sent invalid JSON: %w", address, err)
	}
	return nil
}
