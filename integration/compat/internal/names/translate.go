package names

import (
	"fmt"
	"go/token"
	"go/types"
)

// translate builds a type of the release again from the tree's types.
func (u *use) translate(t types.Type) types.Type {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return u.translateNamed(t)
	case *types.Pointer:
		return types.NewPointer(u.translate(t.Elem()))
	case *types.Slice:
		return types.NewSlice(u.translate(t.Elem()))
	case *types.Array:
		return types.NewArray(u.translate(t.Elem()), t.Len())
	case *types.Chan:
		return types.NewChan(t.Dir(), u.translate(t.Elem()))
	case *types.Map:
		return types.NewMap(u.translate(t.Key()), u.translate(t.Elem()))
	case *types.Signature:
		return types.NewSignatureType(nil, nil, nil, u.translateTuple(t.Params()), u.translateTuple(t.Results()), t.Variadic())
	case *types.Struct:
		var fields []*types.Var
		var tags []string
		for field := range t.Fields() {
			tags = append(tags, t.Tag(len(fields)))
			fields = append(fields, types.NewField(token.NoPos, u.program, field.Name(), u.translate(field.Type()), field.Embedded()))
		}
		return types.NewStruct(fields, tags)
	case *types.Interface:
		var methods []*types.Func
		for method := range t.Methods() {
			methods = append(methods, types.NewFunc(token.NoPos, method.Pkg(), method.Name(), u.translate(method.Type()).(*types.Signature)))
		}
		return types.NewInterfaceType(methods, nil).Complete()
	}
	return t
}

func (u *use) translateTuple(tuple *types.Tuple) *types.Tuple {
	var variables []*types.Var
	for _, t := range parts(tuple) {
		variables = append(variables, types.NewParam(token.NoPos, u.program, "", u.translate(t)))
	}
	return types.NewTuple(variables...)
}

func (u *use) translateNamed(t *types.Named) types.Type {
	if isPredeclared := t.Obj().Pkg() == nil; isPredeclared {
		return t
	}
	now := u.tree.lookup(t.Obj().Pkg().Path(), t.Obj().Name())
	if declared := u.release.declaration(t); declared != nil {
		now = u.counterpart(declared, u.used)
	}
	if now == nil {
		u.missing = fmt.Errorf("it needs the type %s, which no longer exists", t)
		return types.Typ[types.Invalid]
	}
	if t.TypeArgs().Len() == 0 {
		return now.Type()
	}
	generic, canBeGeneric := now.Type().(interface{ TypeParams() *types.TypeParamList })
	if !canBeGeneric || generic.TypeParams().Len() != t.TypeArgs().Len() {
		u.missing = fmt.Errorf("it needs the type %s, whose type parameters have changed", t)
		return types.Typ[types.Invalid]
	}
	var arguments []types.Type
	for argument := range t.TypeArgs().Types() {
		arguments = append(arguments, u.translate(argument))
	}
	instance, _ := types.Instantiate(nil, now.Type(), arguments, false) // only validation fails
	return instance
}
