// Package outcome has the errors that say how a call to the cluster ended: nothing happened, the
// outcome is unknown, or the call was refused.
//
// Package consensus publishes the sentinels, and converts the error types to its own. Code above
// consensus therefore tests for the types of that package; errors.Is works with either.
package outcome
