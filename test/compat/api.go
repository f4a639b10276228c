package compat

import (
	"go/token"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// IncompatibleChanges returns what apidiff finds between the public packages of two
// versions, and the number of package-level names that it compared.
func IncompatibleChanges(released, current *Source) (changes []string, names int) {
	before, after := released.api(), current.api()
	for _, p := range before.Packages {
		names += p.Scope().Len()
	}
	for _, change := range apidiff.ModuleChanges(before, after).Changes {
		if !change.Compatible {
			changes = append(changes, change.Message)
		}
	}
	slices.Sort(changes)
	return slices.Compact(changes), names
}

// api returns copies of the public packages in which every type of the module belongs to
// the package that exposes it. apidiff compares types of other packages by path and name
// only. It would report a moved internal type and miss a method removed from one; in the
// copies it compares their fields and methods instead.
func (s *Source) api() *apidiff.Module {
	m := &apidiff.Module{Path: s.module}
	for _, p := range s.public {
		c := copier{s.module + "/", types.NewPackage(p.Path(), p.Name()), make(map[types.Type]types.Type)}
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				c.home.Scope().Insert(c.object(p.Scope().Lookup(name)))
			}
		}
		m.Packages = append(m.Packages, c.home)
	}
	return m
}

// copier copies declarations of the module into the package home.
type copier struct {
	prefix string
	home   *types.Package
	copies map[types.Type]types.Type // of named types and type parameters
}

func (c copier) object(o types.Object) types.Object {
	t := c.typ(o.Type())
	switch o := o.(type) {
	case *types.Const:
		return types.NewConst(token.NoPos, c.home, o.Name(), t, o.Val())
	case *types.Func:
		return types.NewFunc(token.NoPos, c.home, o.Name(), t.(*types.Signature))
	case *types.TypeName:
		if !o.IsAlias() {
			return t.(*types.Named).Obj()
		}
		return types.NewTypeName(token.NoPos, c.home, o.Name(), t)
	}
	return types.NewVar(token.NoPos, c.home, o.Name(), t)
}

func (c copier) typ(t types.Type) types.Type {
	t = types.Unalias(t)
	if done, ok := c.copies[t]; ok {
		return done
	}
	switch t := t.(type) {
	case *types.Pointer:
		return types.NewPointer(c.typ(t.Elem()))
	case *types.Slice:
		return types.NewSlice(c.typ(t.Elem()))
	case *types.Array:
		return types.NewArray(c.typ(t.Elem()), t.Len())
	case *types.Chan:
		return types.NewChan(t.Dir(), c.typ(t.Elem()))
	case *types.Map:
		return types.NewMap(c.typ(t.Key()), c.typ(t.Elem()))
	case *types.Signature:
		return c.signature(t, t.Recv())
	case *types.Struct:
		return c.structure(t)
	case *types.Interface:
		if !t.IsMethodSet() {
			return t
		}
		var methods []*types.Func
		for m := range t.Methods() {
			methods = append(methods, types.NewFunc(token.NoPos, c.home, m.Name(), c.signature(m.Signature(), nil)))
		}
		return types.NewInterfaceType(methods, nil)
	case *types.TypeParam:
		param := types.NewTypeParam(types.NewTypeName(token.NoPos, c.home, t.Obj().Name(), nil), nil)
		c.copies[t] = param
		param.SetConstraint(c.typ(t.Constraint()))
		return param
	case *types.Named:
		return c.named(t)
	}
	return t
}

func (c copier) named(t *types.Named) types.Type {
	if t.TypeArgs().Len() > 0 {
		var args []types.Type
		for arg := range t.TypeArgs().Types() {
			args = append(args, c.typ(arg))
		}
		instance, _ := types.Instantiate(nil, c.typ(t.Origin()), args, false) // only validation can fail
		return instance
	}
	if p := t.Obj().Pkg(); p == nil || !strings.HasPrefix(p.Path()+"/", c.prefix) {
		return t
	}
	named := types.NewNamed(types.NewTypeName(token.NoPos, c.home, t.Obj().Name(), nil), nil, nil)
	c.copies[t] = named
	named.SetTypeParams(c.typeParams(t.TypeParams()))
	named.SetUnderlying(c.typ(t.Underlying()))
	for m := range t.Methods() {
		named.AddMethod(c.object(m).(*types.Func))
	}
	return named
}

func (c copier) structure(t *types.Struct) *types.Struct {
	var fields []*types.Var
	for f := range t.Fields() {
		// Of a private field, callers can only tell whether it is comparable.
		var typ types.Type = types.Typ[types.Int]
		if f.Exported() || f.Embedded() {
			typ = c.typ(f.Type())
		} else if !types.Comparable(f.Type()) {
			typ = types.NewSlice(typ)
		}
		fields = append(fields, types.NewField(token.NoPos, c.home, f.Name(), typ, f.Embedded()))
	}
	return types.NewStruct(fields, nil)
}

func (c copier) signature(t *types.Signature, receiver *types.Var) *types.Signature {
	if receiver != nil {
		receiver = types.NewParam(token.NoPos, c.home, "", c.typ(receiver.Type()))
	}
	return types.NewSignatureType(receiver, c.typeParams(t.RecvTypeParams()), c.typeParams(t.TypeParams()),
		c.tuple(t.Params()), c.tuple(t.Results()), t.Variadic())
}

func (c copier) typeParams(list *types.TypeParamList) (params []*types.TypeParam) {
	for param := range list.TypeParams() {
		params = append(params, c.typ(param).(*types.TypeParam))
	}
	return params
}

func (c copier) tuple(t *types.Tuple) *types.Tuple {
	var vars []*types.Var
	for v := range t.Variables() {
		vars = append(vars, types.NewParam(token.NoPos, c.home, v.Name(), c.typ(v.Type())))
	}
	return types.NewTuple(vars...)
}
