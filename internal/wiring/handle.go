package wiring

import "context"

type serviceKey struct{}

// Context returns a context from which FromContext returns s, and which has its logger.
func (s *Service) Context(ctx context.Context) context.Context {
	return context.WithValue(s.WithLogger(ctx), serviceKey{}, s)
}

// FromContext returns the Service whose host runs the calling handler, or nil.
func FromContext(ctx context.Context) *Service {
	s, _ := ctx.Value(serviceKey{}).(*Service)
	return s
}

// Handle gives other packages of this module access to the Service behind a public type
// that embeds it, without adding to that type's exported methods.
type Handle struct {
	open any // hides a func() (*Service, error); see "Weight" in DESIGN.md
}

// NewHandle returns a Handle for the Service that open returns.
func NewHandle(open func() (*Service, error)) Handle { return Handle{open} }

func (h Handle) handle() Handle { return h }

// Provider is a type that embeds Handle, such as *consumer.Client.
type Provider interface{ handle() Handle }

// ServiceOf returns the Service of p.
func ServiceOf(p Provider) (*Service, error) {
	open := p.handle().open.(func() (*Service, error))
	return open()
}
