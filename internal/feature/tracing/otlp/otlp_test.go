package otlp

import (
	"os"
	"strings"
	"testing"
)

func TestEnvironmentThatLeavesTracingOff(t *testing.T) {
	for settings, wantErr := range map[string]string{
		"":                                       "",
		"TRACES_EXPORTER=none":                   "",
		"TRACES_EXPORTER=otlp SDK_DISABLED=TRUE": "",
		"TRACES_EXPORTER=zipkin":                 "use otlp or none",
		"EXPORTER_OTLP_TRACES_ENDPOINT=no-scheme":            "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT must be a URL",
		"TRACES_EXPORTER=otlp EXPORTER_OTLP_PROTOCOL=thrift": "use http/protobuf, http/json or grpc",
	} {
		t.Run(settings, func(t *testing.T) {
			setEnvironment(t, "OTEL_", settings)
			provider, err := NewProvider(t.Context(), "test")
			if provider != nil || (err == nil) != (wantErr == "") || (err != nil && !strings.Contains(err.Error(), wantErr)) {
				t.Errorf("got %v, %v; want no provider and error %q", provider, err, wantErr)
			}
		})
	}
}

func setEnvironment(t *testing.T, prefix, settings string) {
	for _, inherited := range os.Environ() {
		if name, _, _ := strings.Cut(inherited, "="); strings.HasPrefix(name, "OTEL_") {
			t.Setenv(name, "")
		}
	}
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		t.Setenv(prefix+name, value)
	}
}

func TestEndpointWithoutAScheme(t *testing.T) {
	for settings, want := range map[string]string{
		"":                                               "http://localhost:4318",
		"CERTIFICATE=ca.pem":                             "https://localhost:4318",
		"PROTOCOL=grpc":                                  "http://localhost:4317",
		"PROTOCOL=grpc INSECURE=false":                   "https://localhost:4317",
		"PROTOCOL=grpc TRACES_ENDPOINT=[::1]:1":          "http://[::1]:1",
		"PROTOCOL=grpc ENDPOINT=otel:4317":               "https://otel:4317",
		"PROTOCOL=grpc ENDPOINT=http://otel":             "http://otel",
		"PROTOCOL=grpc ENDPOINT=otel:4317 INSECURE=true": "http://otel:4317",
	} {
		setEnvironment(t, "OTEL_EXPORTER_OTLP_", settings)
		if _, got := endpointURL(); got != want {
			t.Errorf("%s: got %s, want %s", settings, got, want)
		}
	}
}
