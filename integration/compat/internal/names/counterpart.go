package names

import (
	"go/types"
	"reflect"
	"slices"
)

// checker relates the types of a release to those of a later tree.
type checker struct {
	release, tree *API
	documented    map[symbol]bool
	// replacements holds, for a type of the release, the types that the tree has in its places in the documented names.
	replacements map[*types.TypeName][]*types.TypeName
}

func newChecker(release, tree *API, names []*Name) *checker {
	c := &checker{release: release, tree: tree, documented: map[symbol]bool{}, replacements: map[*types.TypeName][]*types.TypeName{}}
	for _, name := range names {
		c.documented[name.symbol] = true
	}
	// A member is found only when its type's counterpart is known, so each round may find more.
	for known := -1; known < len(c.replacements); {
		known = len(c.replacements)
		for _, name := range names {
			c.compareName(name)
		}
	}
	return c
}

func (c *checker) compareName(name *Name) {
	now := c.find(name.symbol)
	if now == nil {
		return
	}
	before := name.target()
	c.compare(before.Type(), now.Type())
	if _, isType := before.(*types.TypeName); isType {
		c.compare(before.Type().Underlying(), now.Type().Underlying())
	}
}

// compare records the types that stand in the same places.
func (c *checker) compare(before, now types.Type) {
	before, now = types.Unalias(before), types.Unalias(now)
	if reflect.TypeOf(before) != reflect.TypeOf(now) {
		return
	}
	switch before := before.(type) {
	case *types.Named:
		declared, replacement := c.release.declaration(before), c.tree.declaration(now)
		if declared != nil && replacement != nil {
			c.replacements[declared] = append(c.replacements[declared], replacement)
		}
	case *types.Interface:
		for method := range before.Methods() {
			if other := memberOf(now, method.Name()); other != nil {
				c.compare(method.Type(), other.Type())
			}
		}
	}
	earlier, later := parts(before), parts(now)
	for i := range min(len(earlier), len(later)) {
		c.compare(earlier[i], later[i])
	}
}

// find returns the tree's object for a symbol of the release, or nil.
func (c *checker) find(s symbol) types.Object {
	if s.member == "" {
		return c.tree.lookup(s.object.Pkg().Path(), s.object.Name())
	}
	owner := c.counterpart(c.release.declaration(s.object.Type()), s.object.Pkg())
	if owner == nil {
		return nil
	}
	return memberOf(owner.Type(), s.member)
}

// counterpart returns the tree's type for a declared type of the release, as a user of one package sees it, or nil.
//
// A type with a documented name is the one that has this name now. Any other type may move or change its
// name, so it is the one that stands in most of its places.
func (c *checker) counterpart(declared *types.TypeName, used *types.Package) types.Object {
	spellings := append([]*types.TypeName{c.release.nameOf(declared, used)}, c.release.typeNames[declared]...)
	for _, name := range spellings {
		now := c.find(symbol{object: name})
		if now != nil && c.documented[symbol{object: name}] {
			return now
		}
	}
	if candidates := c.replacements[declared]; len(candidates) > 0 {
		places := map[*types.TypeName]int{}
		for _, candidate := range candidates {
			places[candidate]++
		}
		return slices.MaxFunc(candidates, func(a, b *types.TypeName) int { return places[a] - places[b] })
	}
	for _, name := range spellings {
		if now := c.find(symbol{object: name}); now != nil {
			return now
		}
	}
	return nil
}
