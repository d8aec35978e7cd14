package otlp

import (
	"cmp"
	"net"
	"os"
	"slices"
	"strings"
)

// setting returns the exporter variable for traces if it is set, and otherwise the general one.
func setting(suffix string) (name, value string) {
	name = "OTEL_EXPORTER_OTLP_TRACES_" + suffix
	if os.Getenv(name) == "" {
		name = "OTEL_EXPORTER_OTLP_" + suffix
	}
	return name, strings.TrimSpace(os.Getenv(name))
}

// override sets a variable while the SDK starts. Options are not enough: the SDK parses the
// variables anyway, and prints its errors outside the structured log.
func override(name, value string) (restore func()) {
	old, wasSet := os.LookupEnv(name)
	_ = os.Setenv(name, value) // fails only for an invalid name
	if wasSet {
		return func() { _ = os.Setenv(name, old) }
	}
	return func() { _ = os.Unsetenv(name) }
}

// endpointURL completes a missing endpoint, for which the SDK would use https, and gRPC's
// host:port, which the SDK cannot read.
func endpointURL() (name, value string) {
	name, endpoint := setting("ENDPOINT")
	_, protocol := setting("PROTOCOL")
	switch {
	case strings.EqualFold(protocol, "grpc"):
		endpoint = cmp.Or(endpoint, "localhost:4317")
	case endpoint == "":
		endpoint = "localhost:4318"
	default:
		return name, endpoint
	}
	host, _, err := net.SplitHostPort(endpoint)
	if err != nil || strings.Contains(endpoint, "/") {
		return name, endpoint
	}
	if usesTLS(host) {
		return name, "https://" + endpoint
	}
	return name, "http://" + endpoint
}

// usesTLS is true by default for a remote host, because the headers often hold an API key.
func usesTLS(host string) bool {
	if _, insecure := setting("INSECURE"); insecure != "" {
		return !strings.EqualFold(insecure, "true")
	}
	_, ca := setting("CERTIFICATE")
	_, client := setting("CLIENT_CERTIFICATE")
	return ca != "" || client != "" || (host != "localhost" && !net.ParseIP(host).IsLoopback())
}

// resourceAttributes drops the empty entries that templates leave, as in "a=b,$MORE".
func resourceAttributes() (name, value string) {
	name = "OTEL_RESOURCE_ATTRIBUTES"
	blank := func(pair string) bool { return strings.TrimSpace(pair) == "" }
	return name, strings.Join(slices.DeleteFunc(strings.Split(os.Getenv(name), ","), blank), ",")
}
