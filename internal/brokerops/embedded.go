package brokerops

import "strings"

// IsEmbedded reports whether url names an in-process broker.
func IsEmbedded(url string) bool { return strings.HasPrefix(url, "embedded://") }
