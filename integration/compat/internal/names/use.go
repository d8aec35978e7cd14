package names

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
)

// Check returns, by key, why a program cannot use a name in the tree as it could in the release.
// The members of a documented type that is gone are left out.
func Check(release, tree *API, names []*Name) map[string]error {
	c := newChecker(release, tree, names)
	broken := map[string]error{}
	for _, name := range names {
		if err := c.check(name); err != nil {
			broken[name.Key] = err
		}
	}
	return broken
}

var errGone = errors.New("it no longer exists")

func (c *checker) check(name *Name) error {
	if c.find(name.symbol) == nil {
		owner := symbol{object: name.object}
		if name.member != "" && c.documented[owner] && c.find(owner) == nil {
			return nil
		}
		return errGone
	}
	u := &use{checker: c, used: name.object.Pkg(), program: types.NewPackage("program", "program")}
	if name.member != "" {
		u.member(name.object, name.member)
	} else {
		u.topLevel(name)
	}
	return u.compile()
}

// use is a function that uses one name.
type use struct {
	*checker
	// used is the release's package that has the name.
	used       *types.Package
	program    *types.Package
	statements []string
	// missing is set if a type has no counterpart.
	missing error
}

func (u *use) add(format string, args ...any) {
	u.statements = append(u.statements, fmt.Sprintf(format, args...))
}

func (u *use) topLevel(name *Name) {
	pkg, _ := u.tree.importer.Import(u.used.Path()) // check has found the name in it
	u.program.Scope().Insert(types.NewPkgName(token.NoPos, u.program, pkg.Name(), pkg))
	expression := pkg.Name() + "." + name.object.Name()
	instance, arguments := instantiate(name.object.Type())
	if len(arguments) > 0 {
		expression += "[" + u.join(arguments, u.spell) + "]"
	}
	switch name.object.(type) {
	case *types.Func:
		u.call(expression, instance.(*types.Signature))
	case *types.TypeName:
		u.typeName(expression, instance, name.implemented)
	default:
		u.add("var _ %s = %s", u.spell(types.Default(instance)), expression)
	}
}

func (u *use) typeName(expression string, t types.Type, implemented bool) {
	u.add("var _ %s", expression)
	switch underlying := t.Underlying().(type) {
	case *types.Struct:
		u.add("_ = %s{}", expression)
	case *types.Interface:
		if implemented {
			u.add("var _ %s = %s", expression, u.value(underlying))
		}
	default:
		u.add("_ = %s(%s)", expression, u.value(underlying))
	}
	if memberOf(t, "Error") != nil && types.AssignableTo(types.NewPointer(t), types.Universe.Lookup("error").Type()) {
		u.add("var _ error = new(%s)", expression)
	}
}

func (u *use) member(owner types.Object, word string) {
	instance, _ := instantiate(owner.Type())
	member, index, _ := types.LookupFieldOrMethod(instance, true, nil, word)
	expression := u.value(instance) + "." + word
	if _, isMethod := member.(*types.Func); isMethod {
		u.call(expression, member.Type().(*types.Signature))
		return
	}
	u.add("var _ %s = %s", u.spell(member.Type()), expression)
	if isPromoted := len(index) > 1; !isPromoted {
		u.add("_ = %s{%s: %s}", u.spell(instance), word, u.value(member.Type()))
	}
}

// call calls a variadic function with and without its last argument.
func (u *use) call(function string, signature *types.Signature) {
	if results := parts(signature.Results()); len(results) > 0 {
		function = u.join(results, u.value) + " = " + function
	}
	parameters := parts(signature.Params())
	if signature.Variadic() {
		last := len(parameters) - 1
		u.add("%s(%s)", function, u.join(parameters[:last], u.value))
		parameters[last] = parameters[last].(*types.Slice).Elem()
	}
	u.add("%s(%s)", function, u.join(parameters, u.value))
}

// instantiate gives each type parameter its constraint as the argument.
func instantiate(t types.Type) (types.Type, []types.Type) {
	generic, canBeGeneric := t.(interface{ TypeParams() *types.TypeParamList })
	if !canBeGeneric || generic.TypeParams().Len() == 0 {
		return t, nil
	}
	var arguments []types.Type
	for parameter := range generic.TypeParams().TypeParams() {
		arguments = append(arguments, parameter.Constraint())
	}
	instance, _ := types.Instantiate(nil, t, arguments, false) // only validation fails
	return instance, arguments
}

// spell declares a name for the counterpart of a type of the release, so the use needs no import.
func (u *use) spell(t types.Type) string {
	word := fmt.Sprint("T", u.program.Scope().Len())
	u.program.Scope().Insert(types.NewTypeName(token.NoPos, u.program, word, u.translate(t)))
	return word
}

// value declares a variable of the counterpart of a type of the release.
func (u *use) value(t types.Type) string {
	word := fmt.Sprint("v", u.program.Scope().Len())
	u.program.Scope().Insert(types.NewVar(token.NoPos, u.program, word, u.translate(t)))
	return word
}

func (u *use) join(list []types.Type, declare func(types.Type) string) string {
	var words []string
	for _, t := range list {
		words = append(words, declare(t))
	}
	return strings.Join(words, ", ")
}

func (u *use) compile() error {
	if u.missing != nil {
		return u.missing
	}
	positions := token.NewFileSet()
	source := "package program\nfunc _() {\n" + strings.Join(u.statements, "\n") + "\n}"
	file, err := parser.ParseFile(positions, "", source, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	err = types.NewChecker(&types.Config{}, positions, u.program, nil).Files([]*ast.File{file})
	if mistake, isMistake := errors.AsType[types.Error](err); isMistake {
		return fmt.Errorf("a use of it no longer compiles: %s", mistake.Msg)
	}
	return err
}
