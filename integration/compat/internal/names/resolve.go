package names

import (
	"go/token"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// resolveAll adds the names that the references stand for. The certain ones come first, and make up
// the contexts in which the others are resolved. A likely function or distinctive name adds to these, as Open does with its options.
func (f *finder) resolveAll(references []reference) {
	for _, r := range references {
		for _, s := range f.certain(r) {
			f.record(r, s)
			f.show(r.paragraph, s)
		}
	}
	for _, r := range references {
		for _, s := range f.likely(r) {
			isFunction := s.member == "" && s.isCallable()
			if isFunction || r.isDistinctive() {
				f.show(r.paragraph, s)
			}
		}
	}
	for _, r := range references {
		for _, s := range f.likely(r) {
			f.record(r, s)
		}
	}
}

func (f *finder) record(r reference, s symbol) {
	name := f.add(s, r.place)
	if r.toImplement && s.member == "" && types.IsInterface(s.object.Type()) {
		name.implemented = true
	}
}

// certain resolves a chain that starts with a package, or with a top-level name of the page's own package or of the root.
func (f *finder) certain(r reference) []symbol {
	page := r.paragraph.page
	if packages := f.packagesNamed(r.words[0], page); len(packages) > 0 && len(r.words) > 1 {
		var found []symbol
		for _, s := range topLevel(r.words[1], packages...) {
			found = append(found, f.follow(s, r.words[2:])...)
		}
		return found
	}
	if page.OtherLanguage {
		return nil
	}
	found := f.complete(topLevel(r.words[0], f.ownPackage(page)...), r.words[1:])
	if len(found) > 0 || r.ownOnly {
		return found
	}
	return f.complete(topLevel(r.words[0], f.root()), r.words[1:])
}

var compound = regexp.MustCompile(`[a-z][A-Z]`)

// isDistinctive reports whether a chain is unlikely to be an ordinary word, as MaxDefers and Restart.Limit are.
func (r reference) isDistinctive() bool { return len(r.words) > 1 || compound.MatchString(r.words[0]) }

// likely resolves a chain that is not certain, by the first step that has all its words:
//
//  1. The members of the types that the paragraph shows.
//  2. The top-level names of the packages that the page uses, and the members of the types that it shows.
//
// A distinctive chain may also be:
//
//  3. A member of a type that any page shows. Those of the root's types already count in step 2.
//  4. A top-level name of any package.
//  5. A member of any public type.
//
// Within a step, a type that the docs name comes before one that is only in a signature.
func (f *finder) likely(r reference) []symbol {
	paragraph, page := r.paragraph, r.paragraph.parent
	if page.page.OtherLanguage || r.ownOnly || f.isQualified(r) || len(f.certain(r)) > 0 {
		return nil
	}
	word := r.words[0]
	if !token.IsExported(word) {
		return f.throughVariable(r)
	}
	steps := [][]symbol{
		f.membersIn(paragraph.types, word, page),
		append(topLevel(word, page.packages...), f.membersIn(page.types, word, page)...),
	}
	if r.isDistinctive() {
		shown := f.membersIn(f.everywhere.types, word, page)
		isOfRoot := func(s symbol) bool { return s.object.Pkg() == f.root() }
		steps[1] = append(steps[1], preferred(shown, isOfRoot, nil)...)
		steps = append(steps, shown, topLevel(word, f.public...), f.membersIn(f.publicTypes(), word, page))
	}
	candidates := f.first(r, r.words[1:], steps...)
	if len(candidates) == 0 && r.called {
		return f.throughVariable(r) // such as CloseOrder.Publish(ctx, client, order)
	}
	isOfNamedType := func(s symbol) bool { return s.member == "" || f.names[symbol{object: s.object}] != nil }
	return f.complete(preferred(candidates, isOfNamedType, candidates), r.words[1:])
}

// throughVariable resolves the words after a variable as members. A variable is often named after
// its type: client.Cancel is a method of Client, and job.Context one of BulkJob, because Job has none.
func (f *finder) throughVariable(r reference) []symbol {
	if len(r.words) < 2 {
		return nil
	}
	page := r.paragraph.parent
	variable, word := strings.ToLower(r.words[0]), r.words[1]
	namesakes := func(in *context, matches func(name, variable string) bool) []symbol {
		isNamesake := func(t *types.TypeName) bool { return matches(strings.ToLower(f.nameOf(t).Name()), variable) }
		return f.membersIn(preferred(in.types, isNamesake, nil), word, page)
	}
	candidates := f.first(r, r.words[2:],
		namesakes(page, strings.EqualFold),
		namesakes(f.everywhere, strings.EqualFold),
		namesakes(f.everywhere, strings.HasSuffix),
		f.membersIn(r.paragraph.types, word, page),
		f.membersIn(page.types, word, page),
	)
	return f.complete(candidates, r.words[2:])
}

// first returns the candidates of the first step that has any that fit the reference.
func (f *finder) first(r reference, rest []string, steps ...[]symbol) []symbol {
	fits := func(s symbol) bool {
		chain := f.follow(s, rest)
		return len(chain) > len(rest) && (!r.called || chain[len(chain)-1].isCallable())
	}
	for _, candidates := range steps {
		if found := preferred(candidates, fits, nil); len(found) > 0 {
			return found
		}
	}
	return nil
}

// preferred returns the elements that pass a test, or the fallback if there are none.
func preferred[T any](list []T, passes func(T) bool, fallback []T) []T {
	list = slices.DeleteFunc(slices.Clone(list), func(element T) bool { return !passes(element) })
	if len(list) == 0 {
		return fallback
	}
	return list
}

// complete returns the chains of those candidates that all remaining words can follow.
func (f *finder) complete(candidates []symbol, rest []string) []symbol {
	var found []symbol
	for _, s := range candidates {
		if chain := f.follow(s, rest); len(chain) > len(rest) {
			found = append(found, chain...)
		}
	}
	return found
}

// follow returns a symbol, and the members that the words select from it, as far as they exist.
func (f *finder) follow(s symbol, words []string) []symbol {
	chain := []symbol{s}
	if len(words) == 0 {
		return chain
	}
	value := s.target().Type()
	if function, isFunction := value.(*types.Signature); isFunction && function.Results().Len() > 0 {
		value = function.Results().At(0).Type()
	}
	for _, member := range f.members(value, words[0], s.object.Pkg()) {
		chain = append(chain, f.follow(member, words[1:])...)
	}
	return chain
}

func (f *finder) membersIn(declared []*types.TypeName, word string, page *context) []symbol {
	var found []symbol
	for _, t := range declared {
		found = append(found, f.members(t.Type(), word, f.ownPackage(page.page)...)...)
	}
	return found
}

func (f *finder) publicTypes() []*types.TypeName { return slices.Collect(maps.Keys(f.typeNames)) }

// ownPackage returns the package of a file doc.go, and none for another page.
func (f *finder) ownPackage(page Page) []*types.Package {
	if i := slices.Index(f.Dirs(), path.Dir(page.Path)); i >= 0 && isPackageDoc(page) {
		return f.public[i : i+1]
	}
	return nil
}

// packagesNamed returns the public packages with a name. Of several, it prefers those whose directory the page has.
func (f *finder) packagesNamed(word string, page Page) []*types.Package {
	all := preferred(f.public, func(pkg *types.Package) bool { return pkg.Name() == word }, nil)
	return preferred(all, func(pkg *types.Package) bool { return strings.Contains(page.Path+" "+page.Text, f.dir(pkg.Path())) }, all)
}

// isQualified reports whether a chain starts with a package of the module or of a dependency, as pgx.Tx does.
func (f *finder) isQualified(r reference) bool {
	if len(r.words) < 2 {
		return false
	}
	if len(topLevel(r.words[1], f.packagesNamed(r.words[0], r.paragraph.page)...)) > 0 {
		return true
	}
	return slices.ContainsFunc(f.foreign, func(imported string) bool {
		return slices.Contains(strings.Split(imported, "/"), r.words[0]) && f.lookup(imported, r.words[1]) != nil
	})
}
