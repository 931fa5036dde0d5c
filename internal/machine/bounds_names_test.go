package machine

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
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

// boundFields returns the fields of b in the order of their declaration.
func boundFields(b *command.Bounds) (all []*uint64) {
	for _, field := range reflect.ValueOf(b).Elem().Fields() {
		all = append(all, field.Addr().Interface().(*uint64))
	}
	return all
}

func TestEveryRefusalByABoundNamesIt(t *testing.T) {
	paths, err := filepath.Glob("*.go")
	require.NoError(t, err)
	below, err := filepath.Glob("internal/*/*.go")
	require.NoError(t, err)
	refusal, found := regexp.MustCompile(`Full\(command\.(\w+), .*, [\w.]+\.limit\.(\w+)\)`), 0
	for _, path := range append(paths, below...) {
		source, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, m := range refusal.FindAllStringSubmatch(string(source), -1) {
			found++
			require.Equal(t, "Bound"+m[2], m[1], path)
		}
	}
	require.Greater(t, found, 25)
}
