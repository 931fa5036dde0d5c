package lag

import "time"

// SlowDisk is the typical time of an fsync from which a disk needs attention. The log, doctor and the
// alert ClatterSlowDisk share this threshold.
const SlowDisk = 200 * time.Millisecond
