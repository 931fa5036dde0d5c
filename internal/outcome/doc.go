// Package outcome creates the errors that say how a call to the cluster ended: nothing happened, the
// outcome is unknown, or the call was refused.
//
// Package consensus declares the sentinels and the error types.
package outcome
