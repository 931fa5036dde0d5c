package tidy

import (
	"flag"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var update = flag.Bool("update", false, "rewrite testdata/api.txt")

// A released name can never be removed, so each new one must be a decision. An alias or an embedded field
// can also publish a field or method of an internal type by accident. This test catches additions;
// package upgradetest catches changes that break the programs of a release.
func TestTheExportedAPIIsTheListedOne(t *testing.T) {
	testsize.Medium(t)
	const golden = "testdata/api.txt"
	got := exported(t).list()
	if *update {
		require.NoError(t, os.WriteFile(golden, []byte(strings.Join(got, "")), 0o644))
	}
	text, err := os.ReadFile(golden)
	require.NoError(t, err)
	want := slices.Sorted(strings.Lines(string(text)))
	if added, removed := missingFrom(want, got), missingFrom(got, want); added+removed != "" {
		t.Errorf("the exported API differs from %s. If users need the change, run go test ./internal/test/tidy -update\nnot listed:\n%s\nlisted, but not exported:\n%s", golden, added, removed)
	}
}

// missingFrom returns the lines that the sorted list lacks.
func missingFrom(list, lines []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		_, found := slices.BinarySearch(list, line)
		return found
	}), "")
}

// list returns a sorted line for each name, field and method.
func (a *api) list() (lines []string) {
	add := func(name string, object types.Object) {
		d, named := a.declarations[object.Pos()]
		if !named {
			d.text = "embedded"
		}
		if d.deprecated() {
			d.text += " // deprecated"
		}
		lines = append(lines, name+" "+d.text+"\n")
	}
	for _, e := range a.names {
		add(e.name, e.object)
		if target := declared(e.object.Type()); target != nil && target != e.object && inReference(target) {
			continue // the members are listed with the type that this alias names
		}
		for _, member := range e.members {
			add(e.name+"."+member.Name(), member)
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// The reference shows neither the fields nor the methods behind an alias of an internal type.
func TestTheReferenceShowsTheFieldsAndMethodsOfEveryErrorType(t *testing.T) {
	testsize.Medium(t)
	const advice = "declare it in a public package, such as consensus/outcome"
	checked := 0
	for _, e := range exported(t).names {
		if !slices.ContainsFunc(e.members, isErrorMethod) {
			continue
		}
		checked++
		assert.True(t, inReference(declared(e.object.Type())), "%s is an alias of a hidden type: %s", e.name, advice)
		for _, member := range e.members {
			assert.True(t, inReference(member), "%s.%s is hidden: %s", e.name, member.Name(), advice)
			if part := declared(member.Type()); part != nil && len(fields(part.Type(), map[types.Type]bool{})) > 0 {
				assert.True(t, inReference(part), "the fields of %s.%s are hidden: %s", e.name, member.Name(), advice)
			}
		}
	}
	require.Greater(t, checked, 20, "the error types were not found")
}

func isErrorMethod(member types.Object) bool {
	_, isMethod := member.(*types.Func)
	return isMethod && member.Name() == "Error"
}

// declared returns the named type behind any aliases, pointers and slices, or nil if there is none.
func declared(t types.Type) types.Object {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return t.Obj()
	case interface{ Elem() types.Type }:
		return declared(t.Elem())
	}
	return nil
}

// inReference reports whether a public package declares and exports the object.
func inReference(object types.Object) bool {
	return object.Pkg() == nil || object.Exported() && !isInternal(object.Pkg().Path())
}
