package configtable

import (
	"slices"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// A Kind says how the text of a setting is read.
type Kind struct {
	Type    string   // the name of the type in package pflag; only a "stringArray" may be repeated
	Choices []string // all values, if there are few

	// parse returns a value that converts to the type of the field. It gets each use of a repeated
	// flag, and otherwise one text.
	parse func(texts []string) (any, error)
}

var (
	text     = kindOf("string", func(s string) (string, error) { return s, nil })
	boolean  = kindOf("bool", setting.Bool)
	integer  = kindOf("int", parseInt)
	duration = kindOf("duration", setting.PositiveDuration)

	seeds  = Kind{Type: "stringArray", parse: func(texts []string) (any, error) { return texts, nil }}
	labels = Kind{Type: "stringArray", parse: func(texts []string) (any, error) { return setting.Labels(strings.Join(texts, ",")) }}

	standbys      = kindOf("int", parseStandbys)
	finalizeAfter = kindOf("string", setting.FinalizeAfter)
	memoryBytes   = kindOf("size", setting.MemoryBytes)
	backupDir     = kindOf("string", func(dir string) (backup.Dir, error) { return backup.Dir(dir), nil })
	logLevel      = kindOf("string", setting.LogLevel, "debug", "info", "warn", "error")
	logFormat     = kindOf("string", setting.LogIsJSON, "text", "json")
)

func kindOf[T any](name string, parse func(string) (T, error), choices ...string) Kind {
	return Kind{name, choices, func(texts []string) (any, error) { return parse(texts[0]) }}
}

type word string

func (w word) String() string { return string(w) }

// enum is the kind of the constants from 0 on that have these names.
func enum(names ...string) Kind {
	var words []word
	for _, name := range names {
		words = append(words, word(name))
	}
	return kindOf("choice", func(s string) (int, error) {
		w, err := setting.OneOf(s, words...)
		return slices.Index(words, w), err
	}, names...)
}

// parseInt takes what the other integer flags take, such as 0x10 and 1_000.
func parseInt(s string) (int, error) {
	n, err := strconv.ParseInt(setting.PlainInt(s), 0, strconv.IntSize)
	if err != nil {
		return 0, setting.ErrInt
	}
	return int(n), nil
}

// parseStandbys reads 0 as none, for which node.Config has negative numbers.
func parseStandbys(s string) (int, error) {
	n, err := parseInt(s)
	if n == 0 {
		n = -1
	}
	return n, err
}
