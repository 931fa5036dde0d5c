package wire

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnErrorInAnInterfaceArrivesAsItsText(t *testing.T) {
	plain := errors.New("no route")
	for _, err := range []error{plain, fmt.Errorf("dial: %w", plain), errors.Join(plain, plain), context.DeadlineExceeded} {
		sent := map[string]any{"err": err, "all": []any{1, &[1]any{err}}, "at": inZone(60)}
		arrives(t, sent, map[string]any{"err": err.Error(), "all": []any{int64(1), []any{err.Error()}}, "at": inZone(60)})
		require.Equal(t, err, sent["err"], "the caller's value has changed")
		require.Equal(t, []any{1, &[1]any{err}}, sent["all"], "the caller's value has changed")

		type detail struct{ Cause any }
		type report struct{ detail }
		arrives(t, &report{detail{err}}, &report{detail{err.Error()}})
		arrives(t, new(any(err)), err.Error())
	}
}

func TestAnErrorThatItsFieldsDescribeKeepsThem(t *testing.T) {
	arrives(t, []any{&fs.PathError{Op: "open", Path: "a", Err: fs.ErrNotExist}},
		[]any{map[string]any{"Op": "open", "Path": "a", "Err": "file does not exist"}})
}

func TestAnErrorKeepsItsExportedFieldsUnderPartial(t *testing.T) {
	type report struct {
		Causes []any `msgpack:",partial"`
	}
	arrives(t, report{[]any{&json.SyntaxError{Offset: 3}, errors.New("a")}}, report{[]any{map[string]any{"Offset": int64(3)}, "a"}})
}

// Two errors with one text would become one key.
func TestAnErrorAsAKeyIsRefused(t *testing.T) {
	_, err := MarshalValue(map[any]int{errors.New("a"): 1, errors.New("a"): 2}, math.MaxInt)
	require.ErrorContains(t, err, "would be lost")
}
