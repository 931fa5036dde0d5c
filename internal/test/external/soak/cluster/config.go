// Package cluster runs the workers of the soak test in network namespaces and injects faults.
package cluster

import (
	"io"
	"time"
)

// Config describes a run.
type Config struct {
	Dir      string        // an empty directory for the worker program, histories, logs and data
	Duration time.Duration // for how long new faults begin
	Seed     uint64
	SmallLog bool      // nodes keep 1 MiB of log, so that they often catch up by a snapshot
	Log      io.Writer // gets a line for each fault and each recovery
}

// Survivor is the process that runs through all faults, so that leaks show in it.
const Survivor = "n0.1"
