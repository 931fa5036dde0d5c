package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// What packages workqueue and kv promise to who changes a type between two versions of a program.
func TestTypesMayChange(t *testing.T) {
	type inner struct{ N int32 }
	type old struct {
		Kept  string
		Gone  []int
		Wider int32
		Deep  inner
	}
	type wide struct{ N int64 }
	type changed struct {
		New   map[string]int
		Kept  string
		Wider int64
		Deep  wide
	}
	b, err := Marshal(old{"a", []int{1}, -5, inner{7}})
	require.NoError(t, err)
	var now changed
	require.NoError(t, Unmarshal(b, &now))
	require.Equal(t, changed{nil, "a", -5, wide{7}}, now)
	b, err = Marshal(struct{ Kept int }{1})
	require.NoError(t, err)
	require.ErrorIs(t, Unmarshal(b, &now), ErrMalformed, "a field of another kind is no zero")
}

// As package workqueue says.
func TestANilThatIsEmbeddedComesBackAsZeros(t *testing.T) {
	type Part struct{ N int }
	type whole struct {
		*Part
		Name string
		Next *Part
	}
	b, err := Marshal(whole{Name: "a"})
	require.NoError(t, err)
	var back whole
	require.NoError(t, Unmarshal(b, &back))
	require.Equal(t, whole{Part: &Part{}, Name: "a"}, back)
}
