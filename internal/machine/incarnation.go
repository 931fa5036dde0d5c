package machine

// IncarnationOf returns the incarnation in which a revision was given. Every restore begins a higher one.
func IncarnationOf(r Rev) uint64 { return uint64(r) >> counterBits }
