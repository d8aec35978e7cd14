package host

import "context"

type serviceKey struct{}

// Context returns a context from which FromContext returns s.
func (s *Service) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, serviceKey{}, s)
}

// FromContext returns the Service whose Host runs the calling handler, or nil.
func FromContext(ctx context.Context) *Service {
	s, _ := ctx.Value(serviceKey{}).(*Service)
	return s
}
