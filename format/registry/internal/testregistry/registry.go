// Package testregistry is a fake schema registry on loopback.
package testregistry

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
)

// Schema is what the registry serves for an id or a subject's version.
type Schema struct {
	Text       string      `json:"schema"`
	Type       string      `json:"schemaType,omitempty"`
	References []Reference `json:"references,omitempty"`
	Subject    string      `json:"subject,omitempty"`
}

// Reference names a subject's version.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// Registry is an [http.Handler]. The zero value has no schemas.
type Registry struct {
	Requests      atomic.Int64
	schemasByPath sync.Map
	fault         atomic.Pointer[http.HandlerFunc]
}

// Add serves a schema under an id.
func (r *Registry) Add(id int, s Schema) {
	r.schemasByPath.Store(fmt.Sprintf("/schemas/ids/%d", id), s)
}

// AddInContext serves a schema under an id for one subject, as a registry with several contexts does.
func (r *Registry) AddInContext(id int, subject string, s Schema) {
	r.schemasByPath.Store(fmt.Sprintf("/schemas/ids/%d?%s", id, subject), s)
}

// AddLatest serves a schema as the latest version of a subject.
func (r *Registry) AddLatest(subject string, s Schema) {
	r.schemasByPath.Store("/subjects/"+subject+"/versions/latest", s)
}

// AddGUID serves a schema under a GUID.
func (r *Registry) AddGUID(guid string, s Schema) { r.schemasByPath.Store("/schemas/guids/"+guid, s) }

// AddSubject serves a schema as version 1 of a subject, and returns a reference with the subject's name.
func (r *Registry) AddSubject(subject string, s Schema) Reference {
	r.schemasByPath.Store("/subjects/"+subject+"/versions/1", s)
	return Reference{Name: subject, Subject: subject, Version: 1}
}

// Fail has fault answer all requests. Nil ends that.
func (r *Registry) Fail(fault http.HandlerFunc) { r.fault.Store(&fault) }

// ServeHTTP answers a request, with the fault if there is one.
func (r *Registry) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.Requests.Add(1)
	fault := r.fault.Load()
	if fault != nil && *fault != nil {
		(*fault)(w, request)
		return
	}
	r.Answer(w, request)
}

// Answer answers as a working registry does.
func (r *Registry) Answer(w http.ResponseWriter, request *http.Request) {
	path := request.URL.Path
	for _, key := range []string{path + "?" + request.URL.Query().Get("subject"), path} {
		if s, ok := r.schemasByPath.Load(key); ok {
			_ = json.NewEncoder(w).Encode(s)
			return
		}
	}
	code := http.StatusNotFound
	switch {
	case strings.HasPrefix(path, "/schemas/"):
		code = 40403
	case strings.HasPrefix(path, "/subjects/"):
		code = 40401
	}
	w.WriteHeader(http.StatusNotFound)
	fmt.Fprintf(w, `{"error_code":%d,"message":"not found"}`, code)
}

// Frame puts the prefix for a schema id before data.
func Frame(id uint32, data string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, id), data...)
}
