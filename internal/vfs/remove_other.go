//go:build !linux

package vfs

// Only Linux can tell whether a file is open elsewhere.
const canFreeInSteps = false

func (osFile) lastReference() bool { return false }
