// Package outcome has the errors that say how a call to the cluster ended: nothing happened, the
// outcome is unknown, or the call was refused.
//
// Package consensus publishes the sentinels, and the error types as aliases. Every exported field and
// method of those types is therefore public.
package outcome
