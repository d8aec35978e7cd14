package host

import (
	"reflect"

	"github.com/goconsumer/consumer/internal/config"
)

// RestartNeeded names the sections whose changes a reload could not apply.
func (s *Settings) RestartNeeded() (sections []string) {
	if s.hasStateChanged() {
		sections = append(sections, "state")
	}
	if s.hasTrackingChanged() {
		sections = append(sections, "tracking")
	}
	return sections
}

func (s *Settings) warnOfUnappliedChanges() {
	if s.hasStateChanged() {
		s.Logger().Warn("state.restart_needed", "detail", "changes to the state section take effect after a restart")
	}
	if s.hasTrackingChanged() {
		s.Logger().Warn("tracking.not_reloaded", "fix", "restart the host to apply changes to the tracking section")
	}
}

func (s *Settings) hasStateChanged() bool {
	inUse, cfg := s.StateConfig(), s.Config()
	if !reflect.DeepEqual(inUse.State, cfg.State) {
		return true
	}
	return cfg.State != nil && !sameServer(inUse, cfg, cfg.State.Transport)
}

func (s *Settings) hasTrackingChanged() bool {
	inUse, cfg := s.StartupConfig(), s.Config()
	if !reflect.DeepEqual(inUse.Tracking, cfg.Tracking) {
		return true
	}
	return cfg.Tracking != nil && !sameServer(inUse, cfg, cfg.Tracking.Transport)
}

// sameServer reports whether a store's driver from config a can follow a transport to config b. It can replace
// a password or a certificate, but cannot add or remove a key of the tls section.
func sameServer(a, b *config.Config, name string) bool {
	type fixed struct {
		server                   config.Server
		serverName               string
		insecure, hasCA, hasCert bool
	}
	fixedIn := func(cfg *config.Config) fixed {
		e, _ := FindEndpoint(cfg, name)
		return fixed{
			server: config.TransportServer(e), serverName: e.TLS.ServerName,
			insecure: e.TLS.Insecure, hasCA: e.TLS.CA != "", hasCert: e.TLS.Cert != "",
		}
	}
	return fixedIn(a) == fixedIn(b)
}
