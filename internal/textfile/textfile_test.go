package textfile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/textfile"
)

func TestTextIsDecodedByItsMarkOrRefused(t *testing.T) {
	for _, file := range []string{"ä\n", "\ufeffä\r\n", "ä\r", "\xff\xfe\xe4\x00\n\x00", "\xfe\xff\x00\xe4\x00\n"} {
		text, err := textfile.Text([]byte(file))
		require.NoError(t, err, "%q", file)
		require.Equal(t, "ä\n", text, "%q", file)
	}

	for _, file := range []string{"a\x00\n\x00", "\xff\xfe\x00\x00a\x00\x00\x00", "ï»¿billing token"} {
		_, err := textfile.Text([]byte(file))
		require.ErrorContains(t, err, "save it as UTF-8", "%q", file)
	}
}
