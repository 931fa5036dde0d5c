package wire

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCoversFindsWhatAnEncodingHasLost(t *testing.T) {
	type object = map[string]any
	for name, c := range map[string]struct {
		whole, part any
		covers      bool
	}{
		"equal":            {object{"a": 1, "b": "x", "c": time.Unix(1, 0)}, object{"c": time.Unix(1, 0), "b": "x", "a": 1}, true},
		"a further key":    {object{"a": 1, "b": 2}, object{"a": 1}, true},
		"a wider number":   {object{"a": 1.0}, object{"a": float32(1)}, true},
		"nil for empty":    {object{"a": nil, "b": nil, "c": nil}, object{"a": object{}, "b": []int{}, "c": ""}, true},
		"a zero is lost":   {object{"a": 1, "longer": 1}, object{"a": 1, "b": false}, false},
		"a nested key":     {[]any{object{"a": 1}}, []any{object{"a": 1, "b": 0}}, false},
		"an element":       {[]int{1}, []int{1, 0}, false},
		"other bytes":      {[]byte{1, 0, 0}, []byte{1, 1}, true},
		"fewer bytes":      {[]byte{1}, []byte{1, 1}, false},
		"an array for map": {[]string{"a", "b"}, object{"a": "b"}, false},
	} {
		whole, err := Marshal(c.whole)
		require.NoError(t, err)
		part, err := Marshal(c.part)
		require.NoError(t, err)

		assert.Equal(t, c.covers, Covers(whole, part), name)
	}
}
