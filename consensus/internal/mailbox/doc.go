// Package mailbox hands batches of work to one goroutine.
package mailbox
