//go:build !release1 && !release2

package main

// In the main module only tests may import SQLite, so they add this file to the agent when they compile it.
import _ "github.com/ncruces/go-sqlite3/driver"
