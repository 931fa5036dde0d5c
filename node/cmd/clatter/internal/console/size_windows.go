// Package console asks the operating system about a terminal.
package console

import (
	"os"

	"golang.org/x/sys/windows"
)

// Size returns the size of the terminal behind f, if there is one. It also turns on escape sequences for an
// output console.
func Size(f *os.File) (columns, rows int, ok bool) {
	handle := windows.Handle(f.Fd())
	var mode uint32
	if windows.GetConsoleMode(handle, &mode) != nil {
		return 0, 0, false
	}
	var info windows.ConsoleScreenBufferInfo
	if windows.GetConsoleScreenBufferInfo(handle, &info) != nil {
		return 0, 0, true // an input console has no size
	}
	ok = windows.SetConsoleMode(handle, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) == nil
	return int(info.Window.Right-info.Window.Left) + 1, int(info.Window.Bottom-info.Window.Top) + 1, ok
}
