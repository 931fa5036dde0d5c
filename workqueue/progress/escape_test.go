package progress

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALineUnderTheBarStaysOneLineOfText(t *testing.T) {
	require.Equal(t, `a\nb c\x1b[2J`+"\x1b[K\n"+`\r\r\r\r\r\r\r`+"\x1b[J", frame([]string{"a\nb\tc\x1b[2J", "\r\r\r\r\r\r\r\r\r"}, 14))
}
