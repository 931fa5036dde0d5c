package engine

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
)

// Status is documented in package replica.
type Status struct {
	Name                                       string
	Charter                                    bft.Charter
	Height, Checkpoint, ViewChanges, Transfers uint64
	Behind                                     uint64
	Joining                                    bool
	Peers                                      []string
	Clients                                    int
	Liars                                      []Proof
	Rules, BuildRules                          uint64
	Diverged                                   []string
	Round, Pending                             int
	LastBlock                                  time.Time
	Stalled                                    bool
	Problem                                    string
	Err                                        error
}

// Status does not wait for the other replicas.
func (e *Engine) Status() Status {
	s := Status{
		Name: e.name, Charter: e.currentCharter().Clone(), Height: uint64(e.height.Load()),
		ViewChanges: e.viewChanges.Load(), Transfers: e.transfers.Load(),
		Clients: e.server.Status().Clients, Liars: e.proofs.list(), Err: e.Err(),
	}
	s.Joining = s.Height == 0 && e.dir.First.Version > 1
	if all := e.dir.Checkpoints(); len(all) > 0 {
		s.Checkpoint = uint64(all[len(all)-1].Height)
	}
	var heights []int64
	for _, p := range e.currentPeers() {
		if p.greeted.Load() {
			s.Peers, heights = append(s.Peers, p.link.Name), append(heights, p.height.Load())
		}
	}
	slices.Sort(s.Peers)
	slices.Sort(heights)
	// Of the f+1 highest claims, one is true.
	if i := len(heights) - 1 - s.Charter.Faults(); i >= 0 {
		s.Behind = uint64(max(0, heights[i]-int64(s.Height)))
	}
	e.assess(&s)
	return s
}
