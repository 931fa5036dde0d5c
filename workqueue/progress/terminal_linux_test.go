package progress_test

import (
	"bufio"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/progress"
)

// terminal opens a pseudo terminal of so many columns and returns both of its ends.
func terminal(t *testing.T, columns uint16) (screen, program *os.File) {
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skip("this machine has no pseudo terminals: ", err)
	}
	t.Cleanup(func() { screen.Close() })
	fd := int(screen.Fd())
	require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	require.NoError(t, err)
	program, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { program.Close() })
	require.NoError(t, unix.IoctlSetWinsize(int(program.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: columns}))
	return screen, program
}

func TestOnATerminalTheBarIsDrawnOverItself(t *testing.T) {
	screen, program := terminal(t, 27)
	progress.Show(program, slices.Values([]workqueue.Progress{{Total: 4}, {Total: 4, Done: 2}, {Total: 4, Done: 4}}))
	text, err := bufio.NewReader(screen).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "\r[>         ]   0 %  0 of 4\x1b[J\r[=====>    ]  50 %  2 of 4\x1b[J\r[==========] 100 %  4 of 4\x1b[J\r\n", text)
}

func TestWhatStandsUnderTheBarIsDrawnOverItselfToo(t *testing.T) {
	screen, program := terminal(t, 20)
	frames := [][]string{{"n1 #", "n2 ################################"}, {"n1 ##"}, nil}
	progress.Show(program, slices.Values([]workqueue.Progress{{Total: 4}, {Total: 4, Done: 2}, {Total: 4, Done: 4}}), func(width int) []string {
		require.Equal(t, 19, width)
		defer func() { frames = frames[1:] }()
		return frames[0]
	})
	program.WriteString("end\n")
	var text string
	for in := bufio.NewReader(screen); !strings.HasSuffix(text, "end\r\n"); {
		line, err := in.ReadString('\n')
		require.NoError(t, err)
		text += line
	}
	require.Equal(t, "\r[>          ]   0 %\x1b[K\r\nn1 #\x1b[K\r\nn2 ################\x1b[J"+
		"\r\x1b[2A[=====>     ]  50 %\x1b[K\r\nn1 ##\x1b[J"+
		"\r\x1b[1A[===========] 100 %\x1b[J\r\nend\r\n", text)
}
