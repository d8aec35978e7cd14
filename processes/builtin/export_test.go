package builtin

import "net/http"

const KeepTime = keepTime

// WithoutIdleLimit sets the default client, but lets it keep a connection however long a test stalls.
func (cfg HTTPConfig) WithoutIdleLimit() HTTPConfig {
	cfg = cfg.withClient()
	cfg.Client.Transport.(*http.Transport).IdleConnTimeout = 0
	return cfg
}

// Reservers counts the calls of Reserve that wait.
func (p *WorkerPool) Reservers() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue.reservers)
}
