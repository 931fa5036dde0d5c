package configtable_test

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/configtable"
)

// leaves returns the fields of a struct and of its nested structs, by their paths.
func leaves(v reflect.Value) map[string]reflect.Value {
	all := map[string]reflect.Value{}
	for field, value := range v.Fields() {
		if !field.IsExported() {
			continue
		}
		if value.Kind() != reflect.Struct {
			all[field.Name] = value
			continue
		}
		for path, leaf := range leaves(value) {
			all[field.Name+"."+path] = leaf
		}
	}
	return all
}

// isPlain reports whether a value of the type can be written as text, without Go code.
func isPlain(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Slice, reflect.Map, reflect.Pointer:
		return isPlain(t.Elem())
	case reflect.Func, reflect.Interface, reflect.Struct, reflect.Chan:
		return false
	}
	return true
}

func TestEveryFieldHasARowAndEveryPlainOneAFlag(t *testing.T) {
	fields, listed := leaves(reflect.ValueOf(node.Config{})), map[string]bool{}
	for _, row := range configtable.Rows {
		assert.Contains(t, fields, row.Field)
		listed[row.Field] = true
	}
	for path, field := range fields {
		assert.True(t, listed[path], "add a row for Config.%s", path)
		if isPlain(field.Type()) {
			assert.NotEmpty(t, configtable.FlagOf(path), "Config.%s is a plain value, so it needs a flag", path)
		}
	}
}

func TestEachFlagAndEachVariableSetsItsOwnPlainField(t *testing.T) {
	samples := map[string]string{"string": "2s", "duration": "2s", "int": "2", "size": "1GiB", "bool": "true", "stringArray": "a=b"}
	fields := leaves(reflect.ValueOf(node.Config{}))
	for _, row := range configtable.Rows {
		if !isPlain(fields[row.Field].Type()) {
			continue
		}
		t.Run(row.Flag, func(t *testing.T) {
			text := samples[row.Kind.Type]
			if row.Kind.Choices != nil {
				text = row.Kind.Choices[1]
			}
			var byFlag, byVariable node.Config
			_, faults := configtable.Read(&byFlag, map[string][]string{row.Flag: {text}})
			require.Empty(t, faults)
			for path, field := range leaves(reflect.ValueOf(byFlag)) {
				assert.Equal(t, path != row.Field, field.IsZero(), path)
			}
			t.Setenv(row.Variable(), text)
			_, faults = configtable.Read(&byVariable, nil)
			require.Empty(t, faults)
			require.Equal(t, byFlag, byVariable)
		})
	}
}

func TestTheChoicesAreTheNamesOfTheConstants(t *testing.T) {
	for name, nameOf := range map[string]func(int) string{
		"pace": func(i int) string { return strings.ToLower(node.Pace(i).String()) },
		"tcp":  func(i int) string { return node.TCPMode(i).String() },
	} {
		var want []string
		for i := 0; !strings.Contains(nameOf(i), "("); i++ { // an unknown value prints as Pace(3)
			want = append(want, nameOf(i))
		}
		require.Equal(t, want, configtable.Lookup(name).Kind.Choices)
	}
}

func TestTheManualListsEverySetting(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/settings.md")
	require.NoError(t, err)
	_, rest, found := strings.Cut(strings.ReplaceAll(string(page), "\r\n", "\n"), "| Field | Flag | Variable | Default | Meaning |\n|---|---|---|---|---|\n")
	require.True(t, found, "the page has no table of settings")
	table, _, _ := strings.Cut(rest, "\n\n")
	lines := strings.Split(table, "\n")
	for i, row := range configtable.Rows {
		names := fmt.Sprintf("| `%s` | `--%s` | `%s` | ", row.Field, row.Flag, row.Variable())
		if row.Flag == "" {
			names = fmt.Sprintf("| `%s` | none | none | ", row.Field)
		}
		require.True(t, i < len(lines) && strings.HasPrefix(lines[i], names), "row %d of docs/reference/settings.md must begin with %s", i+1, names)
		byDefault, meaning, _ := strings.Cut(lines[i][len(names):], " | ")
		assert.Regexp(t, `^\S+( \S+){3,}\. \|$`, meaning, "the meaning of %s must be a sentence", row.Field)
		assert.NotEmpty(t, byDefault, row.Field)
		if row.Default != "" {
			assert.True(t, strings.HasPrefix(byDefault, "`"+row.Default+"`"), "the default of --%s is %s, not %s", row.Flag, row.Default, byDefault)
		}
	}
	assert.Len(t, lines, len(configtable.Rows))
}
