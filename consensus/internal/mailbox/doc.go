// Package mailbox hands batches of work to one goroutine, and has the waits that end with a context.
package mailbox
