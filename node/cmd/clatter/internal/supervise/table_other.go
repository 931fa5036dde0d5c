//go:build unix && !linux && !darwin

package supervise

// processes returns no table here, so only the program and its process group are known.
func processes() []process { return nil }
