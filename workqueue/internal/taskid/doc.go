// Package taskid formats and parses task IDs. Users store them, so their formats cannot change.
package taskid
