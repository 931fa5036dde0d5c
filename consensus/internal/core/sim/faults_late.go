package sim

// diskWaits is how many scheduling delays the watchdog of the disk allows for, as in package consensus.
const diskWaits = 6

// busyHost is the scheduling delay of a node whose host program fills its processors.
type busyHost struct {
	delay    uint64 // each Raft message waits that long to be read, and each write once more
	measured uint64 // what the node takes its delay to be
}

// makeLate makes one node or all of them late for a while. Sometimes a node only reports a delay, as
// one does whose measurement is stale.
func (f *faults) makeLate() bool {
	w := f.w
	delay := w.between(50*millisecond, 700*millisecond)
	host, nodes := busyHost{delay: delay, measured: delay}, []*node{f.leader()}
	switch w.rnd.IntN(4) {
	case 0:
		nodes = w.nodes
	case 1:
		host.delay = 0
	}
	for _, n := range nodes {
		w.note("late", n.at, host.delay, host.measured)
		n.host = host
		f.later(w.upTo(2*second), func() { n.host = busyHost{} })
	}
	return true
}
