package sim

// wallEpoch is the correct wall time at the start of a run, in Unix ns.
const wallEpoch int64 = 1_800_000_000 * second

// stepWall sets a node's wall clock ahead or behind, or corrects it. The errors lie on both sides of
// what the machine reports (5 s) and of what it treats as a leap (60 s). They stay below the retention
// of finished tasks, because the checker looks all of them up at the end.
func (f *faults) stepWall() bool {
	n := f.leader()
	if n.wallError != 0 && f.w.chance(2) {
		n.wallError = 0
	} else {
		limit := []int64{second, 30 * second, 240 * second}[f.w.rnd.IntN(3)]
		n.wallError = f.w.rnd.Int64N(2*limit) - limit
	}
	f.w.note("wall", n.at, uint64(n.wallError), 0)
	return true
}
