// Package address names the place where the jobs of a process wait.
package address

import (
	"fmt"
	"net/url"
	"strings"
)

// Address is a backlog at a broker. It has no secret. The zero value is an unknown address.
type Address struct {
	// Transport is a name in a config, and Kind is the name of its driver, such as "amqp".
	Transport string `json:"transport"`
	Kind      string `json:"kind"`
	Queue     string `json:"queue"`
	// Group tells apart the backlogs of one queue name. It is a Kafka group, or a Redis list that does not have
	// its default name.
	Group string `json:"group,omitempty"`
}

// HiddenTransport is the name of a transport that only another program can reach. Its processes have no known address.
const HiddenTransport = "(program)"

// SameQueue compares all but the transport's name, which two programs may choose differently.
func (a Address) SameQueue(b Address) bool {
	return a.Kind == b.Kind && a.Queue == b.Queue && a.Group == b.Group
}

// String returns the stored form, which is empty for the zero value.
func (a Address) String() string {
	parts := []string{a.Transport, a.Kind, a.Queue, a.Group}
	for i, part := range parts {
		parts[i] = url.PathEscape(part)
	}
	return strings.TrimRight(strings.Join(parts, "/"), "/")
}

// Parse reads the result of String. A damaged text gives the zero value.
func Parse(text string) Address {
	var parts [4]string
	for i, escaped := range strings.SplitN(text, "/", len(parts)) {
		part, err := url.PathUnescape(escaped)
		if err != nil {
			return Address{}
		}
		parts[i] = part
	}
	return Address{Transport: parts[0], Kind: parts[1], Queue: parts[2], Group: parts[3]}
}

// Describe names the address for an operator.
func (a Address) Describe() string {
	group := ""
	if a.Group != "" {
		group = fmt.Sprintf(" (%q)", a.Group)
	}
	return fmt.Sprintf("queue %q%s of the %s transport %q", a.Queue, group, a.Kind, a.Transport)
}
