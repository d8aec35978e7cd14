package registry

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/format/registry/internal/avrojson"
	"github.com/goconsumer/consumer/internal/base/slicex"
)

// Limits on one schema together with its references.
const (
	maxSourceBytes    = 4 << 20
	maxReferences     = 256
	maxReferenceDepth = 32
)

// source is the text of a schema and of all that it refers to.
type source struct {
	document
	// imports is ordered so that each schema follows its own references.
	imports []*imported
	size    int
}

type imported struct {
	subject string
	version int
	// names has the names by which other schemas refer to this one.
	names []string
	text  string
}

// fetchSource returns an [*outage] if the registry is unavailable.
func (c *client) fetchSource(ctx context.Context, id schemaID) (*source, error) {
	root, err := c.getByID(ctx, id)
	switch {
	case errors.Is(err, errNotFound):
		return nil, fmt.Errorf("schema %s is not in the registry at %s", id, c.address)
	case errors.Is(err, errTooLarge):
		return nil, unusable(id, err.Error())
	case err != nil:
		return nil, err
	}
	s := &source{document: root, size: len(root.Text)}
	if s.Type == "JSON" {
		// Only the title of a JSON Schema is read, so its references are not needed.
		return s, nil
	}
	err = c.addImports(ctx, s, root, nil)
	if err != nil && !isOutage(err) {
		return nil, unusable(id, err.Error())
	}
	return s, err
}

func (c *client) getByID(ctx context.Context, id schemaID) (document, error) {
	switch {
	case id.isGUID:
		return c.getByGUID(ctx, id)
	case id.number > math.MaxInt32: // a registry would answer as it does for a wrong path
		return document{}, errNotFound
	}
	path := "/schemas/ids/" + id.String()
	if id.topic == "" {
		return c.get(ctx, path)
	}
	found, err := c.get(ctx, path+"?subject="+url.QueryEscape(id.subject()))
	if errors.Is(err, errNotFound) { // Some registries take the subject as a filter, and a producer may use another.
		return c.get(ctx, path)
	}
	return found, err
}

// getByGUID tells a wrong base path from a registry that has no GUIDs. Waiting does not help with the latter.
func (c *client) getByGUID(ctx context.Context, id schemaID) (document, error) {
	found, err := c.get(ctx, "/schemas/guids/"+id.String())
	down, ok := errors.AsType[*outage](err)
	if !ok || !down.isUnknownPath {
		return found, err
	}
	_, err = c.get(ctx, "/schemas/ids/1")
	if isOutage(err) {
		return document{}, err
	}
	return document{}, fmt.Errorf("schema %s is named by a GUID, which the registry at %s cannot look up", id, c.address)
}

// addImports fetches references depth first. path holds the schemas that lead to them.
func (c *client) addImports(ctx context.Context, s *source, parent document, path []*imported) error {
	for _, r := range parent.References {
		r.Subject = inContextOf(parent.Subject, r.Subject)
		matches := func(i *imported) bool { return i.subject == r.Subject && i.version == r.Version }
		known := slices.IndexFunc(s.imports, matches)
		switch {
		case known >= 0:
			s.imports[known].names = append(s.imports[known].names, r.Name)
			continue
		case slices.ContainsFunc(path, matches):
			return errors.New("its references form a cycle")
		case len(path) >= maxReferenceDepth:
			return fmt.Errorf("its references are more than %d levels deep", maxReferenceDepth)
		case len(path)+len(s.imports) >= maxReferences:
			return fmt.Errorf("it has more than %d references", maxReferences)
		}
		// A schema that is in use can refer to a version that was deleted softly.
		found, err := c.get(ctx, fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", url.PathEscape(r.Subject), r.Version))
		if errors.Is(err, errNotFound) {
			return fmt.Errorf("it refers to version %d of subject %.200q, which is not in the registry", r.Version, r.Subject)
		}
		if err != nil {
			return err
		}
		s.size += len(found.Text)
		if s.size > maxSourceBytes {
			return errTooLarge
		}
		next := &imported{subject: r.Subject, version: r.Version, names: []string{r.Name}, text: found.Text}
		found.Subject = r.Subject
		if err := c.addImports(ctx, s, found, append(path, next)); err != nil {
			return err
		}
		s.imports = append(s.imports, next)
	}
	return nil
}

// inContextOf puts a subject that names no context into that of the schema which refers to it.
func inContextOf(parent, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		return subject
	}
	return contextPrefix.FindString(parent) + subject
}

var contextPrefix = regexp.MustCompile(`^:\.[^:]*:`)

func (s *source) avro() avrojson.Source {
	references := slicex.Map(s.imports, func(imported *imported) string { return imported.text })
	return avrojson.Source{Text: s.Text, References: references}
}
