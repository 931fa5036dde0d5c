//go:build !release1 && !release2

package main

// The main module does not require SQLite, so the tests add this file to the agent when they compile it.
import _ "github.com/ncruces/go-sqlite3/driver"
