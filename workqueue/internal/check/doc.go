// Package check has the size limits and the argument errors that all parts of the work queue share.
package check
