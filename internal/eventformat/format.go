// Package eventformat writes the events of a topic as CloudEvents or as bare payloads, and reads them back. A handler
// gets the same type, ID, payload, key, trace context and user's meta in every format.
package eventformat

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// The names of the formats.
const (
	Job         = "job"
	CloudEvents = "cloudevents"
	Raw         = "raw"
)

// Format is the wire format of a topic. The zero value is the envelope.
type Format struct {
	Name string // "" is Job
	// Source is the attribute source, which CloudEvents needs.
	Source string
	// Structured puts a CloudEvent's attributes into its body, instead of its headers.
	Structured bool
	// TypeHeader and IDHeader are for Raw. The defaults are type and id.
	TypeHeader, IDHeader string
}

// keyHeader has the key of a raw event on a broker whose messages have none.
const keyHeader = "key"

func (f Format) isEnvelope() bool   { return f.Name == "" || f.Name == Job }
func (f Format) typeHeader() string { return cmp.Or(f.TypeHeader, "type") }
func (f Format) idHeader() string   { return cmp.Or(f.IDHeader, "id") }

// Validate returns an error for an invalid setting, and for one that belongs to another format.
func (f Format) Validate() error {
	switch {
	case !f.isEnvelope() && f.Name != CloudEvents && f.Name != Raw:
		return fmt.Errorf("the format must be job, cloudevents or raw, not %q", f.Name)
	case f.Name != CloudEvents && (f.Source != "" || f.Structured):
		return errors.New("a source and a mode need the format cloudevents")
	case f.Name != Raw && (f.TypeHeader != "" || f.IDHeader != ""):
		return errors.New("a type header and an id header need the format raw")
	case f.Name == CloudEvents && !isURIReference(f.Source):
		return fmt.Errorf("the source of CloudEvents must be a URI reference, such as /shop, not %q", f.Source)
	case f.Name == Raw:
		return f.validateHeaders()
	}
	return nil
}

func (f Format) validateHeaders() error {
	if f.typeHeader() == f.idHeader() {
		return fmt.Errorf("the type header and the id header must differ, but both are %q", f.idHeader())
	}
	for _, name := range [...]string{f.typeHeader(), f.idHeader()} {
		isTaken := name == keyHeader || isTraceContext(name) || isTransportHeader(name)
		if isTaken || !isHeaderName(name) {
			return fmt.Errorf("%q cannot be the type header or the id header: choose another name, of at most %d bytes", name, maxHeaderName)
		}
	}
	return nil
}

// isURIReference also refuses the characters that url.Parse lets pass in a path.
func isURIReference(text string) bool {
	_, err := url.Parse(text)
	needsEscape := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune("\"<>\\^`{|}", r) }
	return err == nil && text != "" && !strings.ContainsFunc(text, needsEscape)
}
