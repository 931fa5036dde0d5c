package wire

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wire/rawjson"
)

func TestTheTextFormIsStable(t *testing.T) {
	require.Equal(t, "\xc9\x00\x00\x00\x0bJJSON\ufeff[ 1]", string(KeepJSON([]byte("[ 1]"), 17)))
	require.Equal(t, "\xc9\x00\x00\x00\x08JJSON[ 1]", string(KeepWrappedJSON([]byte("[ 1]"), 14)))

	spaced := "[" + strings.Repeat(" ", 1000) + "1]"
	stored := KeepJSON([]byte(spaced), 60)
	require.Len(t, stored, 60)
	require.Equal(t, "\xc9\x00\x00\x00\x36JJSOZ", string(stored[:textHead]))
	doc, ok := JSONText(stored)
	require.True(t, ok)
	require.Equal(t, spaced, string(doc))

	require.Equal(t, "\xdd\x00\x00\x00\x01\x01", string(KeepWrappedJSON([]byte(spaced), 6)), "only the converted form fits")
	require.Greater(t, len(KeepJSON([]byte(spaced), 6)), 6, "a caller's text must not lose its mark")

	wide := "[" + strings.Repeat("0.5,", 100) + "0]"
	require.Len(t, KeepJSON([]byte(wide), len(wide)+textHead), len(wide)+textHead, "the mark does not count")
}

func FuzzAnyJSONTextIsSafeToRead(f *testing.F) {
	for _, doc := range []string{`{"A":[1,"\"]",{"$time":"x"}],"b":null}`, `{"$map":[[1,2]]}`, `{"$map":[]}`, `["\`, `]`, `{"":{}}`, ""} {
		f.Add([]byte(doc))
	}
	f.Fuzz(func(t *testing.T, doc []byte) {
		for range rawjson.Members(doc) {
		}
		doc, err := CheckJSON(doc)
		if err != nil {
			return
		}
		if converted, _, err := ConvertJSON(doc); err == nil {
			require.NoError(t, Check(converted, MaxElements))
		}
		if json.Unmarshal(doc, new(any)) == nil {
			require.NoError(t, UnmarshalPayload(textForm(plainText, doc), new(any)))
		}
		_ = UnmarshalPayload(textForm(plainText+textMark, doc), new(any)) // it may be refused as ambiguous

		var want, stored, sent map[string][]float64
		if json.Unmarshal(doc, &want) != nil {
			return
		}

		// A tag keeps its meaning in a stored text. A caller's text with one is read as JSON or refused.
		_, tagged := want[TagMap]
		if err := UnmarshalPayload(textForm(plainText, doc), &stored); !tagged {
			require.NoError(t, err)
			require.Equal(t, want, stored)
		}
		if err := UnmarshalPayload(textForm(plainText+textMark, doc), &sent); err == nil || !tagged {
			require.NoError(t, err)
			require.Equal(t, want, sent)
		}
	})
}
