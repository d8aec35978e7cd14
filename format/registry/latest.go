package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/goconsumer/consumer/format/registry/internal/avrojson"
)

// withLatest gives a writer's schema the latest one of its subject as its reader. That is looked up together
// with the writer's, so it is never older.
func (c *client) withLatest(ctx context.Context, id schemaID, writer *source, s *schema) error {
	if s.avro == nil && s.proto == nil {
		return nil
	}
	subject := cmp.Or(id.subject(), writer.Subject)
	latest, err := c.getLatest(ctx, subject)
	if errors.Is(err, errNotFound) && writer.Subject != subject { // The subject is named after the record.
		subject = writer.Subject
		latest, err = c.getLatest(ctx, subject)
	}
	if errors.Is(err, errNotFound) {
		return unusable(id, "use_latest is set, but the registry has no subject for its topic")
	}
	if err != nil {
		return err
	}
	reader := &source{document: latest, size: len(latest.Text)}
	err = c.addImports(ctx, reader, latest, nil)
	if isOutage(err) {
		return err
	}
	if err == nil {
		err = s.setReader(ctx, id, writer, reader)
	}
	if err != nil {
		return unusable(id, fmt.Sprintf("the latest schema of subject %.200q cannot read it: %.400v", subject, err))
	}
	return nil
}

func (c *client) getLatest(ctx context.Context, subject string) (document, error) {
	if subject == "" {
		return document{}, errNotFound
	}
	return c.get(ctx, "/subjects/"+url.PathEscape(subject)+"/versions/latest")
}

func (s *schema) setReader(ctx context.Context, id schemaID, writer, reader *source) (err error) {
	if cmp.Or(reader.Type, "AVRO") != cmp.Or(writer.Type, "AVRO") {
		return errors.New("it has another type")
	}
	if reader.Text == writer.Text && len(reader.imports) == 0 {
		return nil
	}
	s.size += reader.size
	s.reader, err = compile(context.WithoutCancel(ctx), id, reader)
	if err != nil || s.avro == nil {
		return err
	}
	s.resolver, err = avrojson.NewResolver(writer.avro(), reader.avro())
	return err
}
