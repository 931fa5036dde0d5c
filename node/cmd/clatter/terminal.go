package main

import "os"

// isTerminal reports whether a standard stream is a terminal.
func isTerminal(stream any) bool {
	_, _, ok := terminalSize(stream)
	return ok
}

// terminalSize returns the size of the terminal behind a standard stream, or 80 by 24 if the
// terminal does not tell.
func terminalSize(stream any) (columns, rows int, ok bool) {
	f, ok := stream.(*os.File)
	if !ok {
		return 0, 0, false
	}
	if columns, rows, ok = consoleSize(f); ok && (columns == 0 || rows == 0) {
		return 80, 24, true
	}
	return columns, rows, ok
}
