package names

import (
	"cmp"
	"fmt"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// Page is a part of the user docs.
type Page struct {
	Path string
	// Text is Markdown, or the source of a file doc.go. It is empty for an example.
	Text string
	// Programs are the page's samples or files that compile. Each is one package.
	Programs [][]File
	// OtherLanguage is set if the page is about PHP, Python or Node, where a Go name needs its package.
	OtherLanguage bool
}

// File is Go source.
type File struct {
	// Place is the file's path, or the page and line of a sample.
	Place  string
	Source string
}

// Name is a top-level name, a field or a method that the docs mention.
type Name struct {
	// Key is the name with its package's directory, such as consumer.Client.Cancel or transport/redis.Open.
	Key string
	// Places are the files and lines that mention it.
	Places []string

	symbol
	// implemented is set for an interface that the docs tell users to implement.
	implemented bool
}

// symbol is a top-level object, or a member of it if the object is a type.
type symbol struct {
	object types.Object
	member string
}

// finder collects the mentions of a release's names.
type finder struct {
	*API
	names map[symbol]*Name
	// everywhere is the context of all pages together.
	everywhere *context
}

// Find returns the names of a release that its docs mention, sorted by key.
func Find(release *API, pages []Page) ([]*Name, error) {
	f := &finder{API: release, names: map[symbol]*Name{}, everywhere: &context{}}
	var references []reference
	for _, page := range pages {
		whole := &context{page: page, parent: f.everywhere}
		for _, program := range page.Programs {
			if err := f.readProgram(program, whole); err != nil {
				return nil, err
			}
		}
		references = append(references, referencesOf(whole)...)
	}
	f.resolveAll(references)
	return slices.SortedFunc(maps.Values(f.names), func(a, b *Name) int { return cmp.Compare(a.Key, b.Key) }), nil
}

func (f *finder) add(s symbol, place string) *Name {
	if f.names[s] == nil {
		f.names[s] = &Name{Key: f.key(s), symbol: s}
	}
	name := f.names[s]
	if !slices.Contains(name.Places, place) {
		name.Places = append(name.Places, place)
	}
	return name
}

func (a *API) key(s symbol) string {
	qualifier := a.dir(s.object.Pkg().Path())
	if qualifier == "." {
		qualifier = s.object.Pkg().Name()
	}
	return strings.TrimSuffix(fmt.Sprintf("%s.%s.%s", qualifier, s.object.Name(), s.member), ".")
}

// target returns the object that the symbol stands for, or nil if the type has no such member.
func (s symbol) target() types.Object {
	if s.member == "" {
		return s.object
	}
	return memberOf(s.object.Type(), s.member)
}

func (s symbol) isCallable() bool {
	_, isFunction := s.target().Type().Underlying().(*types.Signature)
	return isFunction
}

// topLevel returns the symbols of those packages that export a word.
func topLevel(word string, packages ...*types.Package) []symbol {
	var found []symbol
	for _, pkg := range packages {
		if object := pkg.Scope().Lookup(word); object != nil && token.IsExported(word) {
			found = append(found, symbol{object: object})
		}
	}
	return found
}
