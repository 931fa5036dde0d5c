//go:build !linux

package peers

import "os/exec"

func endWithParent(*exec.Cmd) {}
