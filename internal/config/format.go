package config

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"maps"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/internal/eventformat"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/transport/schema"
)

// formatRaw is the format of any message, which every program has.
const formatRaw = "raw"

// registryKey is the key of package format/registry.
const registryKey = "schema_registry"

const linkHint = "is not linked into this program; pass consumer.WithFormats(all.Formats()...) with package format/all"

// formatKeys are the process keys that select and configure a format. A program that lacks one of
// this module's formats still accepts its name, so that only the processes which use it fail.
func formatKeys(opts Options) []schema.Key {
	names := []string{string(core.FormatJob), string(core.FormatDelayQueue), formatRaw, "cloudevents", "debezium", "celery"}
	var keys []schema.Key
	for _, f := range opts.Formats {
		if f.Configure != nil && !slices.Contains(names, f.Name) {
			names = append(names, f.Name)
		}
		keys = slices.DeleteFunc(keys, func(key schema.Key) bool { return hasKey(f.Keys, key.Name) })
		keys = append(keys, f.Keys...)
	}
	if !hasKey(keys, registryKey) {
		keys = append(keys, schema.Key{Name: registryKey, Type: jsonType(), Secret: true, Doc: "Needs package format/registry."})
	}
	name := schema.Enum(names...)
	if opts.Partial {
		name = enumOrName(name)
	}
	name = withRegistryHint(name)
	source := schema.Checked(format.CheckSource)
	return append([]schema.Key{
		{Name: "format", Type: name, Default: string(core.FormatJob), Doc: "Format of the messages. All but job and delayqueue read other programs' messages."},
		{Name: "mapping", Optional: true, Doc: "Takes a job's fields from a message: header.NAME, property.NAME, key, route, timestamp, body.PATH or meta.PATH. " +
			"Separate alternatives with |, and the first that has a value is used.", Keys: []schema.Key{
			{Name: "type", Type: source, Doc: "Source of the job type. Without a value there, the format's own type applies, and then `default_job_type`. The last fallback is the route, but only if this key is unset."},
			{Name: "id", Type: source, Doc: "Source of the job id. The default is the format's own, or derived from the message."},
			{Name: "payload", Type: source, Doc: "Source of the payload. The default is the whole body."},
			{Name: "meta", Each: &schema.Key{Name: "meta member", Type: source, NameType: schema.Checked(jobmeta.CheckMappedName)}, Doc: "Source of each meta member."},
			{Name: "retries", Type: source, Doc: "Source of the producer's retry limit: a number, or false for none."},
			{Name: "content_type", Type: source, Doc: "Source of a raw body's content type, which then decides whether it is JSON."},
		}},
	}, keys...)
}

func hasKey(keys []schema.Key, name string) bool {
	return slices.ContainsFunc(keys, func(key schema.Key) bool { return key.Name == name })
}

// enumOrName also accepts the names of formats that another program links.
func enumOrName(enum *schema.Type) *schema.Type {
	return &schema.Type{Kind: valuekind.String, Parse: func(text string) (any, error) {
		if word, err := enum.Parse(text); err == nil {
			return word, nil
		}
		return schema.Name().Parse(text)
	}}
}

// withRegistryHint explains the encodings that users take for formats.
func withRegistryHint(t *schema.Type) *schema.Type {
	hinted := *t
	hinted.Parse = func(text string) (any, error) {
		name, err := t.Parse(text)
		if err != nil && (strings.EqualFold(text, "avro") || strings.EqualFold(text, "protobuf")) {
			err = errors.New("must be raw, with a schema_registry section")
		}
		return name, err
	}
	return &hinted
}

// checkLimitKey warns of a limit whose meta member differs slightly from a mapped one. All jobs would
// share one limit.
func checkLimitKey(s section, key string) {
	member, isMeta := strings.CutPrefix(get[string](s, key), "meta.")
	mapped := slices.Collect(maps.Keys(mappingOf(s.at("mapping")).Meta))
	if best, near := nearest.Of(member, mapped); isMeta && near && !slices.Contains(mapped, member) {
		s.warnf(key, "names meta.%s, which mapping.meta does not set; did you mean meta.%s?", member, best)
	}
}

// loadFormat sets the process's envelope format or its decoder. events is the format of its topics.
func (l *loader) loadFormat(p *Process, events eventformat.Format) {
	s := p.section
	name := get[string](s, "format")
	if name == string(core.FormatJob) || name == string(core.FormatDelayQueue) {
		p.Format = core.Format(name)
		l.rejectDecoderKeys(s)
		return
	}
	p.Format = core.FormatJob
	p.DecoderName = name
	view := settings{section: s}
	revision := sha256.New()
	defer l.copyFilesTo(revision)() // such as a certificate, whose path may stay the same
	decoder := format.Raw()
	used := []string{"format", "mapping"}
	if name == events.Name {
		decoder = events.Decoder()
		fmt.Fprintf(revision, "%q %q\n", events.TypeHeader, events.IDHeader)
	} else if f, linked := l.findFormat(name); linked {
		decoder = f.Configure(view)
		used = append(used, keyNames(f.Keys)...)
	} else if name != formatRaw {
		l.ignoreUnknownKeys(s.own, s.defaults)
		view.Unsupportedf("format", "%s %s", name, linkHint)
	}
	for _, f := range l.opts.Formats {
		if f.Wrap != nil && s.at(f.Name).exists() {
			decoder = f.Wrap(view, decoder)
			used = append(used, keyNames(f.Keys)...)
		}
	}
	if s.at(registryKey).exists() && !slices.Contains(used, registryKey) {
		view.Unsupportedf(registryKey, "%s", linkHint)
	}
	if s.at("mapping.content_type").exists() && decoder != format.Raw() {
		s.errorf("mapping.content_type", "is only for format: raw without a schema_registry")
	}
	p.Decoder, _ = mappingOf(s.at("mapping")).Decoder(decoder, p.DefaultJobType) // the reader has checked its fields
	checkLimitKey(s, "rate_limit.by")
	checkLimitKey(s, "concurrency_limit.by")
	checkLimitKey(s, "circuit_breaker.by")
	for _, key := range used {
		writeValues(revision, s.at(key))
	}
	p.DecoderRevision = hex.EncodeToString(revision.Sum(nil))
}

// copyFilesTo passes the content of each file that the loader reads to a hash, until stop is called.
func (r *reader) copyFilesTo(h hash.Hash) (stop func()) {
	read := r.readFile
	r.readFile = func(path string) ([]byte, error) {
		body, err := read(path)
		h.Write(body)
		return body, err
	}
	return func() { r.readFile = read }
}

// findFormat returns the last format of a name.
func (l *loader) findFormat(name string) (f format.Format, linked bool) {
	for _, f := range slices.Backward(l.opts.Formats) {
		if f.Name == name && f.Configure != nil {
			return f, true
		}
	}
	return format.Format{}, false
}

// rejectDecoderKeys reports the keys that a process for envelopes sets in vain. It may inherit them from
// the defaults.
func (l *loader) rejectDecoderKeys(s section) {
	names := []string{"mapping", registryKey}
	for _, f := range l.opts.Formats {
		names = append(names, keyNames(f.Keys)...)
	}
	for _, name := range names {
		if s.at(name).own != nil && !s.isInvalid("format") {
			s.errorf(name, "has no effect on envelopes; add format: raw")
		}
	}
}

func keyNames(keys []schema.Key) []string {
	return slicex.Map(keys, func(key schema.Key) string { return key.Name })
}

func mappingOf(s section) format.Mapping {
	m := format.Mapping{Type: get[string](s, "type"), ID: get[string](s, "id"), Payload: get[string](s, "payload"), Meta: map[string]string{}}
	m.Retries = get[string](s, "retries")
	m.ContentType = get[string](s, "content_type")
	for _, member := range s.at("meta").children() {
		m.Meta[member.name] = get[string](member, "")
	}
	return m
}

// writeValues passes the values of a key or section to a hash.
func writeValues(h hash.Hash, s section) {
	h.Write(fmt.Appendf(nil, "%q=%q\n", s.name, Format(s.value())))
	for _, key := range s.key.Keys {
		writeValues(h, s.child(key.Name))
	}
}
