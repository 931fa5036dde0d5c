package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/cmd/clatter/internal/console"
)

// outputFormat is the value of --output.
type outputFormat string

const (
	formatTable outputFormat = "table"
	formatJSON  outputFormat = "json"
)

func (f *outputFormat) String() string { return string(*f) }
func (f *outputFormat) Type() string   { return "format" }

func (f *outputFormat) Set(value string) error {
	format := outputFormat(strings.ToLower(value))
	if format != formatTable && format != formatJSON {
		return errors.New("use table or json")
	}
	*f = format
	return nil
}

// wantsJSON reports whether -o json was given.
func (a *app) wantsJSON() bool { return a.format == formatJSON }

// print writes value with -o json, and otherwise the tables, with a blank line between them.
func (a *app) print(value any, tables ...*table) error {
	if a.wantsJSON() {
		doc, err := json.Marshal(value)
		if err != nil {
			return err
		}
		var indented bytes.Buffer
		if err := json.Indent(&indented, display.JSON(doc), "", "  "); err != nil {
			return err
		}
		_, err = fmt.Fprintln(a.stdout, &indented)
		return err
	}
	return writeTables(a.stdout, a.colored(), tables...)
}

// printLine writes one line: value as compact JSON with -o json, and otherwise the escaped text.
// It is for the result of an action, and for each element of a stream.
func (a *app) printLine(value any, format string, args ...any) error {
	line := display.Text(fmt.Sprintf(format, args...))
	if a.wantsJSON() {
		doc, err := json.Marshal(value)
		if err != nil {
			return err
		}
		line = string(display.JSON(doc))
	}
	_, err := fmt.Fprintln(a.stdout, line)
	return err
}

// note writes an escaped line to standard error.
func (a *app) note(format string, args ...any) {
	_, _ = fmt.Fprintln(a.stderr, display.Text(fmt.Sprintf(format, args...)))
}

func (a *app) warn(format string, args ...any) { a.note("clatter: warning: "+format, args...) }

// colored reports whether standard output may have colors; see https://no-color.org.
func (a *app) colored() bool {
	return os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" && isTerminal(a.stdout)
}

// color is the parameter of an ANSI SGR sequence.
type color string

const (
	bold   color = "1"
	red    color = "31"
	green  color = "32"
	yellow color = "33"
)

// cell is a table cell with a color. The text must carry the meaning without it.
type cell struct {
	text  string
	color color
}

// table is text in aligned columns. Every cell is escaped.
type table struct {
	rows   [][]cell
	header bool
	empty  string // printed instead of a table without rows
}

// newTable returns a table with these headings. Without any it is a list of labels and values.
func newTable(headings ...string) *table {
	t := &table{header: len(headings) > 0}
	if t.header {
		t.rows = [][]cell{nil}
		for _, h := range headings {
			t.rows[0] = append(t.rows[0], cell{h, bold})
		}
	}
	return t
}

// add appends a row. A value is a cell, a time.Duration, a time.Time, a []string, or anything that
// fmt.Sprint formats. Empty text and the zero time are shown as "-".
func (t *table) add(values ...any) {
	row := make([]cell, len(values))
	for i, value := range values {
		switch v := value.(type) {
		case cell:
			row[i] = v
		case time.Duration:
			row[i].text = shortDuration(v)
		case time.Time:
			if !v.IsZero() {
				row[i].text = v.Local().Format(time.RFC3339)
			}
		case []string:
			row[i].text = strings.Join(v, ", ")
		default:
			row[i].text = fmt.Sprint(v)
		}
		row[i].text = display.Text(row[i].text)
		if row[i].text == "" {
			row[i].text = "-"
		}
	}
	t.rows = append(t.rows, row)
}

func writeTables(w io.Writer, colored bool, tables ...*table) error {
	out := bufio.NewWriter(w) // keeps the first error for Flush
	for i, t := range tables {
		if i > 0 {
			_ = out.WriteByte('\n')
		}
		for _, line := range t.lines(colored) {
			_, _ = out.WriteString(line + "\n")
		}
	}
	return out.Flush()
}

// maxColumn is the widest cell that others are aligned with, so that one long name does not pad
// every row.
const maxColumn = 80

func (t *table) lines(colored bool) []string {
	if t.empty != "" && (len(t.rows) == 0 || (t.header && len(t.rows) == 1)) {
		return []string{display.Text(t.empty)}
	}

	var widths []int
	for _, row := range t.rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			if width := textWidth(c.text); width <= maxColumn {
				widths[i] = max(widths[i], width)
			}
		}
	}

	lines := make([]string, len(t.rows))
	for r, row := range t.rows {
		var line strings.Builder
		for i, c := range row {
			if colored && c.color != "" {
				line.WriteString("\x1b[" + string(c.color) + "m" + c.text + "\x1b[0m")
			} else {
				line.WriteString(c.text)
			}
			if i < len(row)-1 {
				line.WriteString(strings.Repeat(" ", max(widths[i]-textWidth(c.text), 0)+2))
			}
		}
		lines[r] = line.String()
	}
	return lines
}

// textWidth estimates the terminal columns of s.
func textWidth(s string) (width int) {
	for _, r := range s {
		switch {
		case r < 0x300:
			width++
		case unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf):
		case unicode.In(r, unicode.Han, unicode.Hangul, unicode.Hiragana, unicode.Katakana), r >= 0xff01 && r <= 0xff60, r >= 0x1f300 && r <= 0x1faff:
			width += 2
		default:
			width++
		}
	}
	return width
}

func shortDuration(d time.Duration) string { return display.Duration(d) }

func counted(n int, noun string) string { return display.Count(n, noun) }

// isTerminal reports whether a standard stream is a terminal.
func isTerminal(stream any) bool {
	_, _, ok := terminalSize(stream)
	return ok
}

// terminalSize returns the size of the terminal behind a standard stream, or 80 by 24 if the
// terminal does not tell.
func terminalSize(stream any) (columns, rows int, ok bool) {
	if w, ok := stream.(*stoppableWriter); ok {
		stream = w.stream
	}
	f, ok := stream.(*os.File)
	if !ok {
		return 0, 0, false
	}
	if columns, rows, ok = console.Size(f); ok && (columns == 0 || rows == 0) {
		return 80, 24, true
	}
	return columns, rows, ok
}
