// Package schema, for plug-in authors, describes the keys of the config file. The loader, config show, the
// JSON Schema and the configuration reference all work from these definitions.
package schema

// Key is one key of the config file. Exactly one of Type, List, Keys and Each is set.
type Key struct {
	Name string
	Doc  string // one or two sentences for editors and the reference

	Type *Type // a single value
	List *Type // a list of such values
	Keys []Key // a section; empty but not nil for a section without keys
	// Each makes a section with user-chosen keys, all defined by Each. Each.Name is the noun for such
	// a key, for example "process", and Each.NameType validates it.
	Each *Key
	// NameType validates the user-chosen keys. The default is the type that the function Name returns.
	NameType *Type
	// Optional marks a section that is off unless written, so its defaults do not apply.
	Optional bool
	// Repeated makes a list of sections with Keys. Its value is a []any of map[string]any, which have only
	// the keys that were written.
	Repeated bool
	// Required means that each section of a Repeated key must have this key.
	Required bool

	// Default has the Go type that Type produces. nil means that the key has no default.
	Default any
	Env     string // environment variable that overrides the defaults section
	EnvType *Type  // type of that variable, if it differs from Type

	Secret     bool // config show prints ***
	Unexpanded bool // config show prints the value before ${VAR} expansion
}
