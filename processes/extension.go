package processes

import "github.com/goconsumer/consumer/core"

// ExtensionFunc returns a feature's hooks for one process; the zero Extension
// leaves the process alone. It is called whenever a replica starts, in the OS
// process that runs the handlers, and must not block.
type ExtensionFunc func(Spec) core.Extension

func (p *process) extensions() []core.Extension {
	var all []core.Extension
	for _, extend := range p.host.opts.Extensions {
		all = append(all, extend(p.spec))
	}
	return all
}
