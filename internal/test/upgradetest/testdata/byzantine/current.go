//go:build !release2

package main

import (
	"context"
	"os"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica"
)

func configure(cfg *replica.Config) {
	if *finalize {
		cfg.FinalizeAfter = time.Millisecond
	}
	if *imports {
		cfg.Import = must(os.ReadFile("export"))
	}
}

func finalized(s replica.Status) bool { return s.Rules == s.BuildRules }

// export writes the export of the replica that is furthest ahead, and the charter of a cluster that imports it.
func export(ctx context.Context) {
	var highest uint64
	for _, name := range replicas {
		file := must(replica.Export(ctx, name+".data", 0))
		if height := must(replica.InspectExport(file)).Height; height > highest {
			highest = height
			check(os.WriteFile("export", file, 0o600))
		}
	}
	charter := must(bft.ReadCharter("charter"))
	charter.Name = "imported"
	check(os.WriteFile("charter", charter.Format(), 0o600))
}
