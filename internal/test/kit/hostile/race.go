//go:build race

package hostile

// measurable is false under the race detector, where sync.Pool drops items at random: pooled
// scratch space, such as that of regexp, is then allocated again and again.
const measurable = false
