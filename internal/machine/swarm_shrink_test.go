package machine

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// swarmCatch returns what went wrong in f, or "".
func swarmCatch(f func()) (failure string) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case swarmFailure:
			failure = string(p)
		default:
			failure = swarmPanic(NewPanicError("the test", p))
		}
	}()
	f()
	return ""
}

// swarmPanic puts the place of a panic on the first line, which swarmKind compares.
func swarmPanic(bug *PanicError) string {
	place, _, _ := strings.Cut(bug.Stack, "\n")
	return fmt.Sprintf("panic at %s\n%v\n%s", strings.ReplaceAll(place, ":", "_"), bug, bug.Stack)
}

var swarmDetail = regexp.MustCompile(`"[^"]*"|-?\b[0-9a-f]*[0-9][0-9a-f]*\b|\b[a-f]{2}\b|\b[b-f]\b|true|false`)

// swarmKind returns the first line of a failure without its names and numbers.
func swarmKind(failure string) string {
	first, _, _ := strings.Cut(failure, "\n")
	return swarmDetail.ReplaceAllString(first, "_")
}

func swarmReplay(history []swarmEntry) string {
	return swarmCatch(func() {
		r := newSwarmRun()
		for i := range history {
			r.step(&history[i])
		}
	})
}

// swarmShrunk drops elements and zeroes fields while the same kind of failure remains.
func swarmShrunk(history []swarmEntry, kind string) []swarmEntry {
	end := time.Now().Add(20 * time.Second)
	try := func(v, smaller reflect.Value) bool {
		old := reflect.ValueOf(v.Interface())
		if v.Set(smaller); time.Now().Before(end) && swarmKind(swarmReplay(history)) == kind {
			return true
		}
		v.Set(old)
		return false
	}
	var shrink func(v reflect.Value)
	shrink = func(v reflect.Value) {
		switch {
		case !v.IsValid() || !v.CanInterface() || v.IsZero():
		case v.Type() == reflect.TypeFor[command.Op]() || v.Type() == reflect.TypeFor[command.SetVersion]():
		case v.Kind() == reflect.Interface || v.Kind() == reflect.Pointer:
			shrink(v.Elem())
		case v.Kind() == reflect.Struct:
			for _, f := range v.Fields() {
				shrink(f)
			}
		case !try(v, reflect.Zero(v.Type())) && v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
			for n := v.Len() / 2; n > 0; n /= 2 {
				for i := v.Len() - n; i >= 0; i -= n {
					try(v, reflect.AppendSlice(v.Slice3(0, i, i), v.Slice(i+n, v.Len())))
				}
			}
			for i := v.Len() - 1; i >= 0; i-- {
				shrink(v.Index(i))
			}
		}
	}
	for i := range history[1:] {
		history[i].Thorough = false
	}
	first := history[0] // the version stays
	for range 3 {
		shrink(reflect.ValueOf(&history).Elem())
	}
	if len(history[0].Cmds) == 0 || history[0].Cmds[0].Cmd.Op != command.OpVersion {
		try(reflect.ValueOf(&history).Elem(), reflect.ValueOf(append([]swarmEntry{first}, history...)))
	}
	return history
}

func swarmPrint(history []swarmEntry) (text string) {
	for _, e := range history {
		cmds := e.Cmds
		e.Cmds = nil
		text += fmt.Sprintf("next ID %d %s\n", e.ids+1, swarmText(reflect.ValueOf(e)))
		for _, c := range cmds {
			text += fmt.Sprintf("  %s %s %s -> %d\n", c.Cmd.Op.Name(), swarmText(reflect.ValueOf(c.Cmd)), swarmText(reflect.ValueOf(c.Body)), c.answer.Code)
		}
	}
	return text
}

// swarmText prints a value without its zero fields.
func swarmText(v reflect.Value) string {
	var parts []string
	switch v = reflect.Indirect(v); {
	case !v.IsValid():
		return ""
	case v.Kind() == reflect.Struct:
		for f, value := range v.Fields() {
			if f.IsExported() && !value.IsZero() {
				parts = append(parts, f.Name+":"+swarmText(value))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	case v.Type() == reflect.TypeFor[[]byte]():
		return fmt.Sprintf("%q", v.Bytes())
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, swarmText(v.Index(i)))
		}
		return fmt.Sprint(parts)
	}
	return fmt.Sprint(v)
}
