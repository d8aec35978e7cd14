package config

// position is a place in the file. Its zero value is outside the file.
type position struct {
	line, column int
	derived      bool // the position is in Options.Application
}

// entry is one valid value from the file or the environment. Reading methods accept nil.
type entry struct {
	position
	// source says where the value comes from, as config show prints it.
	source  string
	data    any    // a scalar, a list as []any, or nil for a section
	written string // the value before expansion

	// keys has the keys of children, in file order.
	keys     []string
	children map[string]*entry
	invalid  map[string]bool // keys that were written but have an error
	unknown  Errors          // one for each unknown key
}

// at returns the entry below e, or nil.
func (e *entry) at(path ...string) *entry {
	for _, key := range path {
		if e == nil {
			return nil
		}
		e = e.children[key]
	}
	return e
}

// has reports whether a key was written, valid or not.
func (e *entry) has(key string) bool {
	return e != nil && (e.children[key] != nil || e.invalid[key])
}

// plain returns the value of e, with a section as a map[string]any.
func (e *entry) plain() any {
	if e.data != nil {
		return e.data
	}
	values := map[string]any{}
	for name, child := range e.children {
		values[name] = child.plain()
	}
	return values
}

func (e *entry) set(key string, child *entry) {
	if e.children == nil {
		e.children = map[string]*entry{}
	}
	e.keys = append(e.keys, key)
	e.children[key] = child
}

func (e *entry) markInvalid(key string) {
	if e.invalid == nil {
		e.invalid = map[string]bool{}
	}
	e.invalid[key] = true
}
