package voter

import (
	"os"
	"slices"
)

// The tests add this file to a build when they compile it; see suspendTimedSnapshots.
var rareSnapshots = slices.Contains(os.Args, "-rare-snapshots")
