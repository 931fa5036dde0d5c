//go:build !race

package hostile

const measurable = true
