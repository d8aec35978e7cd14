package eventformat

import (
	"slices"
	"strings"
	"unicode"

	"github.com/goconsumer/consumer/internal/shared/jobmeta"
)

const (
	// maxHeaderName is the limit of AMQP. It applies on every broker, so that a topic can move.
	maxHeaderName = 255
	// maxAttributeName is the length that CloudEvents advises, and that some of its libraries enforce.
	maxAttributeName = 20
)

// The members of meta that have a place of their own.
const (
	keyMember        = "partitionKey"
	attributesMember = "cloudevents"
)

// isInternal reports whether a member of meta is for consumer itself, and means nothing to a subscriber. A unique key
// with a window has done its work when the event is published.
func isInternal(name string) bool {
	switch name {
	case "publishId", "handlerAttempts", "uniqueKey", "uniqueForMs":
		return true
	}
	return jobmeta.IsReserved(name)
}

// optionOf describes the option that a member of meta sets, or returns "". Only an envelope carries options.
func optionOf(name string) string {
	switch name {
	case "priority", "deadline", "backoff":
		return "a " + name
	case "timeoutMs":
		return "a timeout"
	case "debounceKey", "debounceMs", "debounceMaxMs":
		return "a debounce"
	case "uniqueUntil":
		return "a key that is unique until the job has finished"
	case "removeOnComplete":
		return name
	}
	return ""
}

func isTraceContext(name string) bool { return name == "traceparent" || name == "tracestate" }

func hasControl(text string) bool { return strings.ContainsFunc(text, unicode.IsControl) }

func isHeaderName(name string) bool {
	return name != "" && len(name) <= maxHeaderName && !hasControl(name)
}

// isTransportHeader reports whether a broker, a driver or a reader acts on a header.
func isTransportHeader(name string) bool {
	switch name {
	case "CC", "BCC", "x-death", "x-delay", "x-delivery-count", "x-acquired-count":
		return true
	}
	isContent := strings.EqualFold(name, "content-type") || strings.EqualFold(name, "content-encoding")
	return isContent || hasPrefix(name, "x-job-", "x-first-death-", "x-last-death-")
}

// isOwnHeader reports whether the format itself has a use for a header's name.
func (f Format) isOwnHeader(name string) bool {
	if f.Name == Raw {
		return name == f.typeHeader() || name == f.idHeader() || name == keyHeader
	}
	return name == attributesMember || isOwnAttribute(name) || hasPrefix(name, "ce_", "ce-", "cloudevents_", "cloudevents:")
}

// isOwnAttribute reports whether the name is that of an attribute which comes from the job or the topic.
func isOwnAttribute(name string) bool {
	switch name {
	case "specversion", "id", "source", "type", "time", "datacontenttype", "data", "partitionkey":
		return true
	}
	return false
}

// isAttribute reports whether a CloudEvent can have a member of meta as an attribute.
func isAttribute(name, value string) bool {
	isForbidden := func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }
	return len(name) <= maxAttributeName && !strings.ContainsFunc(name, isForbidden) && value != "" && !hasControl(value)
}

// hasPrefix ignores case.
func hasPrefix(name string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool {
		return len(name) >= len(prefix) && strings.EqualFold(name[:len(prefix)], prefix)
	})
}
