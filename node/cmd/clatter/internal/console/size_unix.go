//go:build unix

// Package console asks the operating system about a terminal.
package console

import (
	"os"

	"golang.org/x/sys/unix"
)

// Size returns the size of the terminal behind f, if there is one.
func Size(f *os.File) (columns, rows int, ok bool) {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0, 0, false
	}
	return int(size.Col), int(size.Row), true
}
