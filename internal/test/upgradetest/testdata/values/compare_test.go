// This package is built by TestValuesMeanWhatTheyDidInTheEighthRelease, with that release's codec beside it.
package released

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/valuetest"
	"github.com/clatter-go/clatter/internal/wire"
)

var seeds = flag.Int("seeds", 1500, "how many random values to compare")

// codec has the functions of the release's package wire.
type codec struct {
	Marshal                     func(any) ([]byte, error)
	Unmarshal, UnmarshalPayload func([]byte, any) error
	Travels                     func(reflect.Type) error
	Canonical, Converted        func([]byte) []byte
	WithoutZeroFields           func([]byte, any) []byte
	KeepJSON                    func([]byte, int) []byte
}

// old is set by a file of the overlay.
var old codec

const refused = "refused"

// reading returns the meaning that a decoder gives b as a t.
func reading(decode func([]byte, any) error, b []byte, t reflect.Type) string {
	v := reflect.New(t).Interface()
	if decode(b, v) != nil {
		return refused
	}
	again, err := old.Marshal(v)
	if err != nil {
		return refused
	}
	return string(wire.Print(old.Canonical(again)))
}

func eachValue(t *testing.T, test func(valuetest.Source, reflect.Value, []byte, string)) {
	tested := 0
	for seed := range *seeds {
		s := valuetest.New(seed)
		v := s.Value(s.Type(s.IntN(4)))
		stored, err := old.Marshal(v.Addr().Interface())
		if err == nil && old.Travels(v.Type()) == nil && old.Unmarshal(stored, reflect.New(v.Type()).Interface()) == nil {
			test(s, v, stored, fmt.Sprintf("seed %d, %v", seed, v.Type()))
			tested++
		}
	}
	require.Greater(t, tested, *seeds*9/10)
}

func documents(s valuetest.Source, v reflect.Value, stored []byte) [][]byte {
	printed := func(v any) []byte {
		b, _ := old.Marshal(v)
		return wire.Print(b)
	}
	all := [][]byte{wire.Print(stored), s.Reformatted(wire.Print(stored)), s.Mixed(v, printed), s.Mixed(v, printed)}
	if doc, err := json.Marshal(v.Addr().Interface()); err == nil {
		all = append(all, doc)
	}
	return all
}

func TestGoValuesAndTheirDigestsAreTheSameInBothDirections(t *testing.T) {
	eachValue(t, func(_ valuetest.Source, v reflect.Value, stored []byte, about string) {
		p, want := v.Addr().Interface(), reading(old.UnmarshalPayload, stored, v.Type())
		require.NoError(t, wire.Travels(v.Type()), about)
		require.Equal(t, want, reading(wire.UnmarshalPayload, stored, v.Type()), about)
		require.Equal(t, want, reading(wire.UnmarshalValue, stored, v.Type()), about)

		b, err := wire.MarshalPayload(p, math.MaxInt)
		require.NoError(t, err, about)
		require.Equal(t, old.Canonical(stored), wire.Canonical(b), about)
		require.Equal(t, old.Canonical(old.WithoutZeroFields(stored, p)), wire.Canonical(wire.WithoutZeroFields(b, p)), about)

		b, err = wire.MarshalWithoutTrailer(p, math.MaxInt) // a Byzantine cluster may have clients of that release
		require.NoError(t, err, about)
		require.Equal(t, want, reading(old.UnmarshalPayload, b, v.Type()), about)
	})
}

func TestStoredDocumentsKeepTheirMeaning(t *testing.T) {
	count := 0
	eachValue(t, func(s valuetest.Source, v reflect.Value, stored []byte, about string) {
		for _, doc := range documents(s, v, stored) {
			text := old.KeepJSON(doc, 1<<20)
			for form, b := range map[string][]byte{"text": text, "converted": old.Converted(text)} {
				count++
				want, got := reading(old.UnmarshalPayload, b, v.Type()), reading(wire.UnmarshalPayload, b, v.Type())
				repaired := b[0] != text[0] && doc[0] == '"' // a string for a pointer
				// Built with Go 1.27, the release refuses a quoted value for UnmarshalJSON that it read as it was released.
				quoted := strings.Contains(v.Type().String(), `cents "json:\",string`)
				if want != got && (want != refused || (!repaired && !quoted)) {
					t.Errorf("%s\n%s %s\n was %s\n  is %s", about, form, doc, want, got)
				}
			}
		}
	})
	t.Log(count, "documents")
}

func TestANewDocumentChangesItsValueOnlyToThatOfEncodingJSON(t *testing.T) {
	count, waiting := 0, 0
	eachValue(t, func(s valuetest.Source, v reflect.Value, stored []byte, about string) {
		for _, doc := range documents(s, v, stored) {
			before, b := old.KeepJSON(doc, 1<<20), wire.KeepJSON(doc, 1<<20)
			want, got := reading(old.UnmarshalPayload, before, v.Type()), reading(wire.UnmarshalPayload, b, v.Type())
			require.Equal(t, want, reading(old.UnmarshalPayload, b, v.Type()), about)
			require.Equal(t, old.Canonical(old.Converted(before)), wire.Canonical(wire.Converted(b)), about)

			count++
			if got == refused && want != refused {
				waiting++
			}
			// An integer in an interface is no float any more.
			same := strings.ReplaceAll(got, ".0", "") == strings.ReplaceAll(want, ".0", "")
			if !same && got != refused && want != refused && got != reading(json.Unmarshal, doc, v.Type()) {
				t.Errorf("%s\n%s\n was %s\n  is %s", about, doc, want, got)
			}
		}
	})
	t.Log(count, "documents, of which", waiting, "are refused now")
}
