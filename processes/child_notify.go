package processes

import "github.com/goconsumer/consumer/internal/base/notify"

// NotifyChildren makes the running children of all processes with isolation: os call the function that they gave to
// [Link.OnNotify]. It does not wait, and several calls may lead to one.
func (m *Manager) NotifyChildren() {
	for _, p := range m.current() {
		for _, r := range p.replicas {
			if c, ok := r.current().(*child); ok {
				notify.Wake(c.notified)
			}
		}
	}
}

// OnNotify sets the function that [Manager.NotifyChildren] calls. It must not block. Call OnNotify before Serve.
func (l *Link) OnNotify(notified func()) { l.onNotify = notified }
