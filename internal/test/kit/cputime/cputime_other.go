//go:build !unix

package cputime

import (
	"testing"
	"time"
)

// Used returns 0, because processor time is not measured on this system.
func Used(testing.TB) time.Duration { return 0 }
