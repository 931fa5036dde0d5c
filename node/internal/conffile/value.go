// Package conffile reloads the files of a node while it runs, and reads those in YAML. Errors name the line.
package conffile

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/textfile"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// Limits of what aliases may expand to.
const maxValues, maxDepth = 200_000, 20

// Value is a part of a file.
type Value struct{ node *yaml.Node }

// Fields has the function that reads each key of a mapping.
type Fields map[string]func(Value) error

// Parse reads a file whose only key is top.
func Parse(text, top string, read func(Value) error) error {
	documents, err := decode(text)
	switch {
	case err != nil:
		return syntaxError(text, err)
	case len(documents) == 0:
		return fmt.Errorf("line 1: the file is empty: begin it with %q", top+":")
	case len(documents) > 1:
		return documents[1].Errorf("a second document begins: put everything under one %q", top+":")
	}
	root := documents[0]
	if err := root.check(exclamationMarks(text), new(maxValues), 0); err != nil {
		return err
	}
	if !root.IsMapping() || len(root.node.Content) == 0 {
		return root.Errorf("the file must begin with %q", top+":")
	}
	return root.Fields(Fields{top: read})
}

// decode returns the documents that are not empty.
func decode(text string) (documents []Value, _ error) {
	for d := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		if err := d.Decode(&document); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return nil, err
		}
		if v := valueOf(document.Content[0]); !v.missing() {
			documents = append(documents, v)
		}
	}
}

// syntaxError finds the first line with which the file fails in this way. The parser itself often names
// the start of the enclosing block, or no line.
func syntaxError(text string, fault error) error {
	lines := strings.SplitAfter(text, "\n")
	at := sort.Search(len(lines)-1, func(i int) bool {
		_, err := decode(strings.Join(lines[:i+1], ""))
		return err != nil && err.Error() == fault.Error()
	})
	advice := "check the indentation, brackets and quotes"
	switch line := lines[at]; {
	case strings.HasPrefix(strings.TrimLeft(line, " "), "\t"):
		advice = "indent with spaces, not tabs"
	case strings.Contains(line, "\u00a0"):
		advice = "replace the no-break space with an ordinary one"
	case regexp.MustCompile(`[\s\[,]\*`).MatchString(line):
		advice = `a * by itself needs quotes, as in "*"`
	case strings.Contains(fault.Error(), "UTF-8"):
		advice = "save the file as UTF-8"
	}
	cause := regexp.MustCompile(`^yaml: (line \d+: )?`).ReplaceAllString(fault.Error(), "")
	return fmt.Errorf("line %d: invalid YAML (%s): %s", at+1, display.Text(cause), advice)
}

func valueOf(n *yaml.Node) Value {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return Value{n}
}

// position is a line and a column, counted as the parser does.
type position struct{ line, column int }

var (
	lineBreak       = regexp.MustCompile("\r\n|[\n\r\u0085\u2028\u2029]")
	exclamationMark = regexp.MustCompile(`(&[\w-]+\s+)?!(\s|$)`)
)

// exclamationMarks returns where a value would begin with a lone "!". The parser drops that tag
// without a trace, so that "! secret/*" would mean "secret/*".
func exclamationMarks(text string) map[position]bool {
	marks := map[position]bool{}
	for i, line := range lineBreak.Split(text, -1) {
		column, counted := 1, 0
		for _, at := range exclamationMark.FindAllStringIndex(line, -1) {
			column, counted = column+utf8.RuneCountInString(line[counted:at[0]]), at[0]
			marks[position{i + 1, column}] = true
		}
	}
	return marks
}

// check refuses tags, which would be dropped silently, and aliases that expand without bounds.
func (v Value) check(marks map[position]bool, budget *int, depth int) error {
	*budget--
	if *budget < 0 || depth > maxDepth {
		return v.Errorf("the file has more than %d values or %d levels, counting those of its aliases", maxValues, maxDepth)
	}
	const advice = "and excludes nothing: list only what you want, and put a name that begins with ! in quotes"
	if v.node.Style&yaml.TaggedStyle != 0 {
		return v.Errorf("%s is a YAML tag, %s", display.Quote(v.node.Tag), advice)
	}
	if marks[position{v.node.Line, v.node.Column}] {
		return v.Errorf(`"!" is a YAML tag, %s`, advice)
	}
	for _, n := range v.node.Content {
		if err := valueOf(n).check(marks, budget, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func (v Value) missing() bool { return v.node.ShortTag() == "!!null" }

// Line returns the line on which v begins.
func (v Value) Line() int { return v.node.Line }

// Quoted reports whether v is text in quotes.
func (v Value) Quoted() bool {
	return v.node.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0
}

// IsMapping reports whether v has keys.
func (v Value) IsMapping() bool { return v.node.Kind == yaml.MappingNode }

// Errorf returns an error that begins with the line of v.
func (v Value) Errorf(format string, args ...any) error {
	return fmt.Errorf("line %d: %w", v.Line(), fmt.Errorf(format, args...))
}

// Text returns a single value as it was typed, so 007 and no stay text.
func (v Value) Text() (string, error) {
	switch text := v.node.Value; {
	case v.missing():
		return "", v.Errorf("a value is missing")
	case v.node.Kind != yaml.ScalarNode:
		return "", v.Errorf("expected a single value: if it has brackets or a colon, put it in quotes")
	case textfile.Trim(text) != text:
		return "", v.Errorf("a value begins or ends with white space or an invisible character")
	case !v.Quoted() && strings.IndexAny(text, "“”„‘’") == 0:
		return "", v.Errorf(`a value is in typographic quotes: use "`)
	}
	return v.node.Value, nil
}

// Each reads the elements of a list. Any other value counts as a list of one.
func (v Value) Each(read func(Value) error) error {
	if v.missing() {
		return v.Errorf("a value is missing: write [] for an empty list")
	}
	if v.node.Kind != yaml.SequenceNode {
		return read(v)
	}
	for _, n := range v.node.Content {
		if err := read(valueOf(n)); err != nil {
			return err
		}
	}
	return nil
}

// Pairs reads the entries of a mapping, and refuses a repeated key. A merge key, as in "<<: *base" or
// "<<: [*a, *b]", adds the entries whose keys the mapping lacks, each from the first mapping that has it.
func (v Value) Pairs(read func(name string, key, value Value) error) error {
	if !v.IsMapping() {
		return v.Errorf(`expected "key: value" entries: indent them without a dash, and put a space after each colon`)
	}

	lines := map[string]int{}
	var merged []Value
	for pair := range slices.Chunk(v.node.Content, 2) {
		key, value := valueOf(pair[0]), valueOf(pair[1])
		if key.node.Tag == "!!merge" && value.node.Kind != yaml.ScalarNode {
			// Merges are read last, because the mapping's own keys win wherever they stand.
			merged = append(merged, value)
			continue
		}

		name, err := key.Text()
		if err != nil {
			return err
		}
		if line, repeated := lines[name]; repeated {
			return key.Errorf("%s is already on line %d: combine the two", display.Quote(name), line)
		}
		lines[name] = key.Line()
		if err := read(name, key, value); err != nil {
			return err
		}
	}

	inherit := func(name string, key, value Value) error {
		if _, overridden := lines[name]; overridden {
			return nil
		}
		lines[name] = key.Line()
		return read(name, key, value)
	}

	switch len(merged) {
	case 0:
		return nil
	case 1:
		return merged[0].Each(func(base Value) error { return base.Pairs(inherit) })
	}
	return v.Errorf(`"<<" is repeated: write "<<: [*a, *b]", where a takes precedence`)
}

// Fields reads a mapping, and refuses any other key.
func (v Value) Fields(fields Fields) error {
	return v.Pairs(func(name string, key, value Value) error {
		if read := fields[name]; read != nil {
			return read(value)
		}
		return key.Errorf("%w", Unknown("key", name, slices.Sorted(maps.Keys(fields))))
	})
}

// Unknown returns the error for a word that is not among the known ones.
func Unknown(what, typed string, known []string) error {
	if similar := setting.Closest(typed, known); similar != "" {
		return fmt.Errorf("unknown %s %s; did you mean %s?", what, display.Quote(typed), similar)
	}
	return fmt.Errorf("unknown %s %s: use %s", what, display.Quote(typed), strings.Join(known, ", "))
}

// Into returns a reader that parses a single value into field.
func Into[T any](field *T, parse func(string) (T, error)) func(Value) error {
	return func(v Value) error {
		text, err := v.Text()
		if err != nil {
			return err
		}
		if *field, err = parse(text); err != nil {
			return v.Errorf("%s: %w", display.Quote(text), err)
		}
		return nil
	}
}

// ListInto is [Into] for a list.
func ListInto[T any](field *[]T, parse func(string) (T, error)) func(Value) error {
	return func(list Value) error {
		return list.Each(func(v Value) error {
			var element T
			err := Into(&element, parse)(v)
			*field = append(*field, element)
			return err
		})
	}
}
