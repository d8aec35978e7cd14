package processes

import "github.com/goconsumer/consumer/core"

func (p *process) extensions() []core.Extension {
	var all []core.Extension
	for _, extend := range p.host.opts.Extensions {
		all = append(all, extend(p.spec))
	}
	return all
}
