package builtin

const KeepTime = keepTime

// WithClient adds the default client.
func WithClient(cfg HTTPConfig) HTTPConfig { return cfg.withClient() }

// Reservers counts the calls of Reserve that wait.
func (p *WorkerPool) Reservers() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue.reservers)
}
