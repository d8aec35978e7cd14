package config_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/format/registry"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/schema"
)

// testFormats are a format that takes its job type from a key, and an encoding that adds a suffix to it.
var testFormats = []format.Format{
	{Name: "acme", Keys: []schema.Key{{Name: "acme_type", Type: schema.NonEmpty()}}, Configure: func(p transport.Process) core.Decoder {
		return core.DecoderFunc(func(_ context.Context, m *core.Origin) (*core.Job, error) {
			return &core.Job{Type: transport.Get[string](p, "acme_type"), Payload: m.Payload()}, nil
		})
	}},
	{Name: "suffix", Keys: []schema.Key{{Name: "suffix", Optional: true, Keys: []schema.Key{{Name: "text", Type: schema.NonEmpty()}}}},
		Wrap: func(p transport.Process, inner core.Decoder) core.Decoder {
			return core.DecoderFunc(func(ctx context.Context, m *core.Origin) (*core.Job, error) {
				job, err := inner.Decode(ctx, m)
				job.Type += transport.Get[string](p, "suffix.text")
				return job, err
			})
		}},
}

func parseFormat(keys, defaults string, opts config.Options) (*config.Config, error) {
	text := "transports: {r: {url: 'redis://127.0.0.1'}}\ndefaults: {" + defaults + "}\n" +
		"processes:\n  plain: {transport: r, queue: plain}\n  p: {transport: r, queue: q, " + keys + "}\n"
	opts.Transports = transport.Set{redis.Transport()}
	return config.Parse("f", []byte(text), opts)
}

func TestAProcessCombinesItsFormatEncodingAndMapping(t *testing.T) {
	t.Parallel()
	revisions := map[string]bool{}
	for keys, want := range map[string]string{
		"format: raw":                                             "q 7 {}",
		"format: raw, mapping: {id: body.t}":                      "q x {}",
		"format: raw, default_job_type: d, mapping: {}":           "d 7 {}",
		"format: raw, mapping: {type: body.t, meta: {a: body.t}}": `x 7 {"a":"x"}`,
		"format: raw, mapping: {type: body.t, meta: {b: body.t}}": `x 7 {"b":"x"}`,
		"format: acme, acme_type: a":                              "a 7 {}",
		"format: acme, acme_type: b":                              "b 7 {}",
		"format: acme, acme_type: b, suffix: {text: .c}":          "b.c 7 {}",
		"format: acme, acme_type: b, suffix: {text: .d}":          "b.d 7 {}",
	} {
		defaults := "mapping: {id: body.id}"
		if strings.Contains(keys, "default_job_type") {
			defaults = "mapping: {id: body.none | body.id}"
		}
		cfg, err := parseFormat(keys, defaults, config.Options{Formats: testFormats})
		if err != nil {
			t.Fatalf("%s: %v", keys, err)
		}
		p := cfg.Process("p")
		job, err := p.Parser().Parse(t.Context(), &core.Delivery{Body: []byte(`{"id":7,"t":"x"}`)})
		if got := fmt.Sprintf("%s %s %s", job.Type, job.ID, job.Meta.JSON()); err != nil || got != want || cfg.Process("plain").Decoder != nil {
			t.Errorf("%s: got %s, %v", keys, got, err)
		}
		again, _ := parseFormat(keys+", concurrency: 3", defaults, config.Options{Formats: testFormats})
		if revisions[p.DecoderRevision] || again.Process("p").DecoderRevision != p.DecoderRevision {
			t.Errorf("%s: a reload would miss the change, or see one", keys)
		}
		revisions[p.DecoderRevision] = true
	}
}

func TestFormatErrorsNameTheKey(t *testing.T) {
	t.Parallel()
	for keys, want := range map[string]string{
		"format: cloudevent":                           `did you mean "cloudevents"?`,
		"format: cloudevent, mapping: {}":              `did you mean "cloudevents"?`,
		"format: Avro":                                 "must be raw, with a schema_registry section",
		"mapping: {type: route}":                       "f:5: processes.p.mapping has no effect on envelopes; add format: raw",
		"format: delayqueue, suffix: {}":               "processes.p.suffix has no effect on envelopes",
		"format: raw, mapping: {type: heder.x}":        `processes.p.mapping.type must be header.NAME`,
		"format: raw, mapping: {meta: {crashes: key}}": "the name of a meta member must not be crashes",
	} {
		_, err := parseFormat(keys, "", config.Options{Formats: testFormats})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want only %q", keys, err, want)
		}
	}
}

func TestAFormatThatIsNotLinkedStopsOnlyItsProcess(t *testing.T) {
	t.Parallel()
	for _, keys := range []string{"format: celery", "format: RAW, schema_registry: {}", "format: acme, acme_type: a", "format: raw, schema_registry: {url: 'http://u:hunter2@r'}"} {
		cfg, err := parseFormat(keys, "", config.Options{Partial: true})
		if err != nil {
			t.Fatalf("%s: %v", keys, err)
		}
		own, _ := cfg.Select([]string{"p"})
		if len(own) != 1 {
			t.Errorf("%s: got %v", keys, own)
		}
		other, _ := cfg.Select([]string{"plain"})
		if !strings.Contains(own.Error(), "consumer.WithFormats") || other != nil || strings.Contains(fmt.Sprint(cfg.Values()), "hunter2") {
			t.Errorf("%s: got %v and %v", keys, own, other)
		}
	}
}

func TestARenewedCertificateChangesTheDecodersRevision(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "ca.pem")
	revisions := map[string]bool{}
	for _, content := range []string{"old", "old", "renewed"} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		keys := fmt.Sprintf("format: raw, schema_registry: {url: 'https://registry.test', tls: {ca: %q}}", path)
		cfg, err := parseFormat(keys, "", config.Options{Formats: []format.Format{registry.Format()}})
		if err != nil {
			t.Fatal(err)
		}
		revisions[cfg.Process("p").DecoderRevision] = true
	}
	if len(revisions) != 2 {
		t.Errorf("two files give %d revisions", len(revisions))
	}
}

func TestALimitThatAlmostNamesAMappedMemberIsAWarning(t *testing.T) {
	t.Parallel()
	for by, warns := range map[string]bool{"meta.tenantID": true, "meta.tenantId": false, "meta.customer": false, "type": false} {
		cfg, err := parseFeatures(", format: raw, mapping: {meta: {tenantId: key, typ: key}}, rate_limit: {limit: 1, by: "+by+"}", "state: {store: memory}")
		if err != nil {
			t.Fatal(err)
		}
		if _, warnings := cfg.Select(nil); strings.Contains(warnings.Error(), "did you mean") != warns {
			t.Errorf("%s: got %v", by, warnings)
		}
	}
}
