package display

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestPlainTextIsUnchanged(t *testing.T) {
	for _, s := range []string{"", `job "7" in C:\tmp`, "Grüße, 世界", "👩\u200d💻", "a\u00a0b", "שלום\u200f", "\ufffd", strings.Repeat("x", maxName)} {
		require.Equal(t, s, Text(s))
		require.Equal(t, fmt.Sprintf("%q", s), Quote(s))
	}
}

func TestUnsafeCharactersAreEscaped(t *testing.T) {
	for in, want := range map[string]string{
		"a\r\nb": `a\r\nb`, "\x1b[2J": `\x1b[2J`, "\x00\t\x7f": `\x00\t\x7f`, "\u009b\u0085": `\u009b\u0085`,
		"\u2028\u2029": `\u2028\u2029`, "\u202eabc\u2066": `\u202eabc\u2066`, "é\x9b\xff": `é\x9b\xff`,
	} {
		require.Equal(t, want, Text(in))
		require.Equal(t, `"`+want+`"`, Quote(in))
	}
}

func TestLongTextIsCutBetweenCharacters(t *testing.T) {
	long := strings.Repeat("世", 2000)
	require.Equal(t, `"`+strings.Repeat("世", 21)+`"... (6000 bytes)`, Quote(long))
	require.Equal(t, strings.Repeat("世", 1365)+"... (6000 bytes)", Text(long))
}

func TestErrorKeepsTheChain(t *testing.T) {
	err := Error(fmt.Errorf("a\nb: %w", io.EOF))
	require.EqualError(t, err, `a\nb: EOF`)
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, Error(nil))
}

func FuzzOutputIsSafe(f *testing.F) {
	f.Add("a\n\x1b\x7f\u009b\u202e\\\"😀")
	f.Add(strings.Repeat("\x80", 5000))
	f.Fuzz(func(t *testing.T, s string) {
		doc, err := json.Marshal(s)
		require.NoError(t, err)
		for _, out := range []string{Text(s), Name(s), Quote(s), string(JSON(doc))} {
			require.True(t, utf8.ValidString(out) && !strings.ContainsFunc(out, unsafe), "%q", out)
		}
		require.JSONEq(t, string(doc), string(JSON(doc)))
	})
}
