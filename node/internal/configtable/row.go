// Package configtable lists the settings of a node.Config, and reads them from flags and variables.
// node.ConfigFromEnv and "clatter agent" both use it, so a setting means the same to both, and a test
// keeps docs/reference/settings.md equal to it.
//
// Package node imports this one, so rows name their fields, and Read sets them by reflection.
package configtable

import (
	"slices"
	"strings"

	"github.com/clatter-go/clatter/node/internal/setting"
)

// A Row is one setting.
type Row struct {
	Field   string // its path in node.Config, such as "Backups.Keep.Last"
	Flag    string // without dashes; "" if the field only takes Go code
	Kind    Kind
	Default string // the flag's default; "" leaves the field zero
	Help    string // for --help; a word in backquotes names the flag's value

	// Shared says that every command has the flag, because it is needed to connect.
	Shared bool

	// keepEmpty says that an empty variable is a value. It may not have been filled in, and a node
	// that took it for unset could start a second cluster, or one that forgets or allows everything.
	keepEmpty bool
	// input is the field of Inputs that receives the value, if Field is built from it later.
	input string
}

// Variable returns the name of the row's environment variable.
func (r Row) Variable() string { return setting.Variable(r.Flag) }

// Lookup returns the row of a flag, or the zero Row.
func Lookup(flag string) Row { return find(func(r Row) bool { return r.Flag == flag }) }

// FlagOf returns the name of the first flag that sets a field, or "".
func FlagOf(field string) string { return find(func(r Row) bool { return r.Field == field }).Flag }

func find(matches func(Row) bool) Row {
	if i := slices.IndexFunc(Rows, matches); i >= 0 {
		return Rows[i]
	}
	return Row{}
}

// Variables returns the names of all variables, without their prefix.
func Variables() (names []string) {
	for _, r := range Rows {
		if r.Flag != "" {
			names = append(names, strings.TrimPrefix(r.Variable(), setting.Prefix))
		}
	}
	return names
}
