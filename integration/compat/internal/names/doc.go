// Package names finds the Go names that the docs of a release mention, and checks that another
// version of the module still lets a program use them.
//
// [Find] reads the docs. The type checker resolves the names in whole Go files (code.go). Prose and
// fragments are read as chains of words (prose.go, fragment.go), which a rule resolves (resolve.go).
//
// [Check] compiles a use of each name (use.go). The use has the release's parameter and result
// types, each replaced by its counterpart in the other version (counterpart.go, translate.go).
package names
