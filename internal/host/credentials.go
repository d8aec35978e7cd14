package host

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// credentialPool has the credentials of each server in use. The drivers from before and after a reload share
// them, which is how a store gets a password that was edited in the config.
type credentialPool struct {
	mu       sync.Mutex
	byServer map[config.Server]*secret.Credentials
	// given has those of the drivers and databases that the program has opened itself, by their names in messages.
	given map[string]*secret.Credentials
}

// configsInUse returns the current config, and then those of the stores, which keep their servers at a reload.
func (s *Settings) configsInUse() []*config.Config {
	return []*config.Config{s.Config(), s.StateConfig(), s.StartupConfig()}
}

func (s *Settings) originOf(server config.Server) secret.Origin {
	for _, cfg := range s.configsInUse() {
		if origin, ok := cfg.Origin(server); ok {
			return origin
		}
	}
	return secret.Origin{}
}

// Credentials returns the credentials of a server of the config.
func (c *Connections) Credentials(server config.Server) *secret.Credentials {
	pool := &c.credentials
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if pool.byServer[server] == nil {
		pool.byServer[server] = secret.New(c.originOf(server), c.Logger().With("server", server.Key))
	}
	return pool.byServer[server]
}

// ReportCredentials includes credentials from Go code in CredentialsError. Call it only during Open.
func (c *Connections) ReportCredentials(name string, credentials *secret.Credentials) {
	c.credentials.given[name] = credentials
}

func (c *Connections) openCredentials() {
	c.credentials.byServer = map[config.Server]*secret.Credentials{}
	c.credentials.given = map[string]*secret.Credentials{}
	for name, driver := range c.given {
		c.ReportCredentials("transports."+name, secret.HeldBy(driver))
	}
}

// update leaves a server alone if cfg has another address for it, because the new credentials are not its own.
func (p *credentialPool) update(cfg *config.Config) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for server, credentials := range p.byServer {
		if origin, ok := cfg.Origin(server); ok {
			secret.Update(credentials, origin)
		}
	}
}

// CredentialsError says which files, commands or functions have failed to supply credentials, or returns "".
// It does not block.
func (c *Connections) CredentialsError() string {
	pool := &c.credentials
	pool.mu.Lock()
	defer pool.mu.Unlock()
	inUse := maps.Clone(pool.given)
	for server, credentials := range pool.byServer {
		if _, ok := c.Config().Origin(server); ok {
			inUse[server.Key] = credentials
		}
	}
	var failures []string
	for name, credentials := range inUse {
		for _, failure := range secret.Failures(credentials) {
			failures = append(failures, name+": "+failure)
		}
	}
	slices.Sort(failures)
	return strings.Join(slices.Compact(failures), "; ")
}

// fixedCredentials returns the credentials that the child processes of a process learn only by a restart.
func fixedCredentials(cfg *config.Config, process *config.Process) (origins []secret.Origin) {
	if process.Isolation != supervision.IsolationOS {
		return nil
	}
	transports := []string{process.Transport, process.DeadLetter.Transport}
	if cfg.State != nil {
		transports = append(transports, cfg.State.Transport)
	}
	if cfg.Tracking != nil {
		transports = append(transports, cfg.Tracking.Transport)
	}
	servers := []config.Server{process.DeadDatabase.Server()}
	for _, name := range transports {
		endpoint, _ := FindEndpoint(cfg, name)
		servers = append(servers, config.TransportServer(endpoint))
	}
	for _, server := range servers {
		if origin, ok := cfg.Origin(server); ok {
			origins = append(origins, origin.Fixed())
		}
	}
	return origins
}
