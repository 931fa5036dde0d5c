package machine

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

func TestEveryBoundHasAPublicName(t *testing.T) {
	var b command.Bounds
	for _, named := range b.Named() {
		*named.Max++
	}
	v := reflect.ValueOf(b)
	for i := range v.NumField() {
		require.EqualValues(t, 1, v.Field(i).Uint(), "rows for Bounds.%s in bounds_names.go", v.Type().Field(i).Name)
	}
}

func TestEveryRefusalByABoundNamesIt(t *testing.T) {
	paths, err := filepath.Glob("*.go")
	require.NoError(t, err)
	below, err := filepath.Glob("internal/*/*.go")
	require.NoError(t, err)
	paths = append(paths, below...)
	refusal, found := regexp.MustCompile(`Full\("([^"]+)", [\w.]+\.limit\.(\w+)\)`), 0
	var b command.Bounds
	names := map[any]string{}
	for _, named := range b.Named() {
		names[named.Max] = named.Name
	}
	for _, path := range paths {
		source, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, m := range refusal.FindAllStringSubmatch(string(source), -1) {
			if !strings.HasSuffix(path, "_test.go") {
				found++
				name := names[reflect.ValueOf(&b).Elem().FieldByName(m[2]).Addr().Interface()]
				require.Contains(t, table.Full(m[1], 1).Exhausted(), `"`+name+`"`, "%s: add the text to its row in bounds_names.go", path)
			}
		}
	}
	require.Greater(t, found, 15)
}

// boundFields returns the fields of b in the order of their declaration.
func boundFields(b *command.Bounds) (all []*uint64) {
	for _, field := range reflect.ValueOf(b).Elem().Fields() {
		all = append(all, field.Addr().Interface().(*uint64))
	}
	return all
}
