// Package jobmatch selects jobs by their content: by a text anywhere in it, or by the values of fields.
package jobmatch

import (
	"regexp"
	"strings"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
)

// Search finds a text in the parts of a job that its user wrote, in any case. Bulk actions select by
// it, so it must not match what unrelated jobs have in common: timestamps, counters and JSON syntax.
type Search struct {
	// text is in lower case.
	text string
}

// NewSearch returns the search for a text that is not empty.
func NewSearch(text string) Search { return Search{text: strings.ToLower(text)} }

// Job has the parts of a job that a search reads.
type Job struct {
	ID, Type, Error string
	Meta, Payload   []byte
}

// InJob reports whether any part of a job has a match.
func (s Search) InJob(job Job) bool {
	return s.InID(job.ID) || s.InText(job.Type) || s.InText(job.Error) || s.InMeta(job.Meta) || s.InJSON(job.Payload)
}

// InText reports whether text has a match.
func (s Search) InText(text string) bool { return strings.Contains(strings.ToLower(text), s.text) }

// generatedID matches the ids that consist of a time or of random digits: those of jobs, workflows,
// workflow steps and schedule ticks, and UUIDs. Its group is the name of a schedule.
var generatedID = regexp.MustCompile(`^(?:(?:job|workflow)_(?:\d{14}_[0-9a-f]{12}|[0-9a-f]{24})|wf_[0-9a-f]{20}_\d+|` +
	`sched_(.+)_\d{8}t\d{6}z|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}(?:_\d+)?)$`)

// minIDPart is the length from which the start or the end of a generated id is no coincidence.
const minIDPart = 8

// InID is InText for an id. A generated id matches only by its start or its end.
func (s Search) InID(id string) bool {
	id = strings.ToLower(id)
	if !strings.Contains(id, s.text) {
		return false
	}
	generated := generatedID.FindStringSubmatch(id)
	if generated == nil || strings.Contains(generated[1], s.text) {
		return true
	}
	return len(s.text) >= minIDPart && (strings.HasPrefix(id, s.text) || strings.HasSuffix(id, s.text))
}

// InJSON reports whether a string, number or boolean at any depth has a match.
func (s Search) InJSON(document []byte) bool {
	for value := range rawjson.Scalars(document) {
		if s.InText(rawjson.Text(value)) {
			return true
		}
	}
	return s.inSyntax(document)
}

// InMeta is InJSON for a meta object, without its internal members.
func (s Search) InMeta(meta []byte) bool {
	for name, value := range rawjson.Members(meta) {
		if !isInternal(name) && s.InJSON(append(rawjson.AppendMember([]byte("{"), name, value), '}')) {
			return true
		}
	}
	return false
}

var (
	quotedMember = regexp.MustCompile(`"[^"]+"\s*:\s*\S`)
	separators   = strings.NewReplacer(`": `, `":`, `, "`, `,"`)
)

// inSyntax serves a text that spells out a member with its value, such as "orderId":47. It ignores
// the spaces that Python writes after separators.
func (s Search) inSyntax(document []byte) bool {
	if !strings.Contains(s.text, `"`) || !quotedMember.MatchString(s.text) {
		return false
	}
	return strings.Contains(separators.Replace(strings.ToLower(string(document))), separators.Replace(s.text))
}

// isInternal reports whether the engine, a feature, a format or a library writes a member of meta.
func isInternal(name string) bool {
	switch name {
	case "backoff", "deadline", "priority", "removeOnComplete", "timeoutMs",
		"publishId", "traceparent", "tracestate",
		"debounceMaxMs", "debounceMs", "idempotencyKey", "uniqueForMs", "uniqueUntil",
		"cloudevents", "schema", "laravelAttempts", "laravelConnection", "laravelQueue":
		return true
	}
	return jobmeta.IsReserved(name)
}
