package config

import (
	"reflect"

	"github.com/goconsumer/consumer/transport/schema"
)

// applicationSource stands for Options.Application where a file would be named.
const applicationSource = "application"

// readApplication returns the settings that an application has derived from its own config.
func (r *reader) readApplication(body []byte, keys []schema.Key) *entry {
	application := reader{file: applicationSource, inputs: r.inputs}
	root := application.read(body, keys)
	for _, err := range application.errs {
		r.errs = append(r.errs, Error{File: applicationSource, Text: err.Text})
	}
	root.markDerived()
	return root
}

func (e *entry) markDerived() {
	if e == nil {
		return
	}
	e.derived = true
	e.source = applicationSource
	for _, child := range e.children {
		child.markDerived()
	}
}

// addFile adds a section of the file to the same section of the application. Another value for one of the
// application's keys is an error, because its publishers would not follow it.
func (r *reader) addFile(application, file *entry, path string) {
	if file.line > 0 {
		application.position = file.position
		application.source = file.source
	}
	application.unknown = append(application.unknown, file.unknown...)
	for name := range file.invalid {
		application.markInvalid(name)
	}
	for _, name := range file.keys {
		derived := application.children[name]
		written := file.children[name]
		switch {
		case derived == nil:
			application.set(name, written)
		case derived.data == nil && written.data == nil:
			r.addFile(derived, written, join(path, name))
		case !reflect.DeepEqual(derived.data, written.data):
			r.errorf(written.position, "%s is set by the application, and this file can only add to that; remove it", join(path, name))
		}
	}
}

// readRoot returns the root entry of the file and the application, or nil if the loader cannot continue.
func (l *loader) readRoot(body []byte, keys []schema.Key) *entry {
	file := l.read(body, keys)
	if file == nil || l.opts.Application == nil {
		return file
	}
	root := l.readApplication(l.opts.Application, keys)
	if root != nil {
		before := len(l.errs)
		l.addFile(root, file, "")
		isWhole := file.has("transports") && file.has("processes") && file.has("handlers")
		if isWhole && len(l.errs) > before {
			l.errorf(fileStart, "this is a whole config, such as consumer init writes, but the application derives its own: "+
				"delete the file, or rename it and give it to its own host with --config")
		}
	}
	return root
}
