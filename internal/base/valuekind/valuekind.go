// Package valuekind lists the forms of a config value, for the loader, the JSON Schema and the reference.
package valuekind

// Kind is the form of a value as the documentation names it.
type Kind string

// The kinds of values.
const (
	String   Kind = "string"
	Bool     Kind = "boolean"
	Int      Kind = "integer"
	Float    Kind = "number"
	Duration Kind = "duration"
	Size     Kind = "size"
	Scalar   Kind = "scalar" // a quoted value is a string and is not parsed
	JSON     Kind = "any"    // any YAML value; Parse receives it as JSON
)
