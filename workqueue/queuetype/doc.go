// Package queuetype declares the data types and errors of package workqueue.
//
// Package workqueue has an alias for each of them, so programs need not import this one.
package queuetype
