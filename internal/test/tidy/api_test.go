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

// layers are public only because node cannot import another folder's internal packages. Their documented names
// are added to api.txt by hand, and the others may change freely.
const layers = "consensus/engine membership transport"

// A documented name is a promise, so each new one must be a decision. An alias or an embedded field
// can also publish a field or method of an internal type by accident. This test catches additions;
// package upgradetest catches changes that break the programs of a release.
func TestTheExportedAPIIsTheListedOne(t *testing.T) {
	testsize.Medium(t)
	const golden = "testdata/api.txt"
	text, err := os.ReadFile(golden)
	require.NoError(t, err)
	want := slices.Sorted(strings.Lines(string(text)))

	got := slices.DeleteFunc(exported(t).list(), func(line string) bool {
		name, _, _ := strings.Cut(line, " ")
		pkg, _, _ := strings.Cut(name, ".")
		return matches(pkg, layers) && !strings.Contains("\n"+string(text), "\n"+name+" ")
	})
	if *update {
		require.NoError(t, os.WriteFile(golden, []byte(strings.Join(got, "")), 0o644))
		return
	}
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
		for _, member := range e.members {
			add(e.name+"."+member.Name(), member)
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

func TestNoNameIsDeprecated(t *testing.T) {
	testsize.Medium(t)
	for pos, d := range exported(t).declarations {
		if at := positions.Position(pos); !strings.HasSuffix(at.Filename, ".pb.go") {
			assert.False(t, d.deprecated(), "%s: remove the name with an upgrade step, or hide it if it is wiring", at)
		}
	}
}

// The reference shows neither the fields nor the methods behind an alias of an internal type.
func TestTheReferenceShowsTheFieldsAndMethodsOfEveryErrorType(t *testing.T) {
	testsize.Medium(t)
	const advice = "declare it in a public package"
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
