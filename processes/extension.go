package processes

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
)

func (p *process) extensions() []core.Extension {
	return slicex.Map(p.host.opts.Extensions, func(extend func(Spec) core.Extension) core.Extension { return extend(p.spec) })
}
