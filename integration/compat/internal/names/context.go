package names

import (
	"go/types"
	"slices"
)

// context is what a reader has in view: a paragraph, a page, or all pages.
type context struct {
	page   Page
	parent *context
	// packages are those of the names in it.
	packages []*types.Package
	// types are the declarations of the types that it names, and of those in the signatures of its names.
	types []*types.TypeName
}

// show adds a name to a context and to its parents.
func (f *finder) show(c *context, s symbol) {
	for ; c != nil; c = c.parent {
		if !slices.Contains(c.packages, s.object.Pkg()) {
			c.packages = append(c.packages, s.object.Pkg())
		}
		f.showType(c, s.object.Type())
		f.showType(c, s.target().Type())
	}
}

func (f *finder) showType(c *context, t types.Type) {
	declared := f.declaration(t)
	if declared != nil && !slices.Contains(c.types, declared) {
		c.types = append(c.types, declared)
	}
	for _, part := range parts(t) {
		f.showType(c, part)
	}
}
