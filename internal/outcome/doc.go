// Package outcome creates the errors that say how a call to the cluster ended: nothing happened, the
// outcome is unknown, or the call was refused.
//
// Package consensus publishes the sentinels, and consensus/outcome declares the exported error types.
package outcome
