// Package limittable keeps the rate limiters of the replicated state: a limit for each name, and a
// token bucket for each key in use. Like the machine, it has no goroutines, clocks or I/O.
package limittable

const second = 1_000_000_000
