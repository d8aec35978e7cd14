package config

import "github.com/goconsumer/consumer/transport"

// OptionsOn returns the driver options that the keys of p would give on another transport, such as one that it has
// left. They have the login settings, which no store remembers. The result is nil if p does not come from a file.
func (p *Process) OptionsOn(t transport.Transport, url string) any {
	if p.section.loader == nil || t.Configure == nil {
		return nil
	}
	return t.Configure(loadedSettings{settings{section: p.section, url: url}})
}

// HasSection reports whether the file gives p itself a section, such as that of a kind of transport.
func (p *Process) HasSection(name string) bool {
	return p.section.own != nil && p.section.own.has(name)
}

// loadedSettings reads a config that is in use, so it changes nothing and reports nothing.
type loadedSettings struct{ settings }

func (loadedSettings) SetDefault(string, any)              {}
func (loadedSettings) Errorf(string, string, ...any)       {}
func (loadedSettings) Unsupportedf(string, string, ...any) {}
func (loadedSettings) Warnf(string, string, ...any)        {}
