package fleettest

import (
	"slices"
	"time"
)

// A fault begins at once and ends by itself, while the platform's actions go on.

// during records hazards for d, and then calls undo.
func (f *fleet) during(d time.Duration, undo func(), hazards ...hazard) {
	var ends []func()
	for _, h := range hazards {
		ends = append(ends, f.exposure.begin(h))
	}
	f.faults.Go(func() {
		f.wait(d)
		undo()
		for _, end := range ends {
			end()
		}
	})
}

func (f *fleet) seconds(choices ...int) time.Duration {
	return time.Duration(pick(f.rand, choices...)) * time.Second
}

// minority returns one or two pods.
func (f *fleet) minority() []*pod { return f.some(1 + f.rand.IntN(2)) }

func addresses(pods []*pod) (addrs []string) {
	for _, p := range pods {
		addrs = append(addrs, p.addr)
	}
	return addrs
}

// pause freezes pods. A short pause is no excuse for anything, as long as the seeds name all nodes.
func (f *fleet) pause() {
	pods, d := f.minority(), pick(f.rand, 100*time.Millisecond, time.Second, time.Second, 8*time.Second, 25*time.Second)
	f.journal.event("pause %v for %v", pods, d)
	for _, p := range pods {
		f.net.Hold(p.addr, d)
	}
	f.bucket.inject(storeFault{hangs, addresses(pods), time.Now().Add(d)})
	switch {
	case d >= sessionTTL:
		f.during(d, func() {}, silence, noClaim)
	case d >= time.Second && (f.list == partialJoin || f.exposure.has(wrongList)):
		f.during(d, func() {}, silence)
	}
}

// partition cuts some machines off from all others, including those that are not in use yet.
func (f *fleet) partition() { f.cutOff(f.minority(), f.seconds(3, 10, 25)) }

func (f *fleet) cutOff(pods []*pod, d time.Duration) {
	f.journal.event("cut off %v for %v", pods, d)
	cut := addresses(pods)
	var rest []string
	for i := range maxAddresses {
		if !slices.Contains(cut, address(i)) {
			rest = append(rest, address(i))
		}
	}
	f.net.Partition(cut, rest)
	f.during(d, func() { f.net.Partition(); f.journal.event("the partition heals") }, silence)
}

// hide cuts pods off, and mostly also from the store, until a little before or after the network heals.
func (f *fleet) hide(pods []*pod, d time.Duration) {
	f.faults.Wait() // there is only one partition at a time
	f.checker.mayLose.Store(true)
	f.cutOff(pods, d)
	if f.store && f.rand.IntN(4) > 0 {
		f.breakMounts(addresses(pods), d+f.seconds(-5, 0, 10))
	}
}

// majority returns the pods of a majority of the Raft voters, as the first pod knows them.
func (f *fleet) majority() (pods []*pod) {
	s, _ := f.pods[0].process.Load().Status(f.t.Context()) // a pod that has ended knows none
	for _, p := range f.some(len(f.pods)) {
		if slices.Contains(s.Voters, p.name) && len(pods) <= len(s.Voters)/2 {
			pods = append(pods, p)
		}
	}
	return pods
}

// staleList keeps the service's answer for up to the 30 s that JoinComplete allows.
func (f *fleet) staleList() {
	d, seeds := f.seconds(3, 10, 25), f.seeds
	f.journal.event("the list is stale for %v", d)
	seeds.freeze()
	f.during(d, func() { seeds.thaw(); f.journal.event("the list is current") }, wrongList)
}

// breakStore makes the store fail for all pods, for those that run now, or for one of them.
func (f *fleet) breakStore() {
	f.breakMounts(pick(f.rand, nil, addresses(f.pods), addresses(f.some(1)), addresses(f.leader())), f.seconds(5, 20, 35))
}

func (f *fleet) breakMounts(addrs []string, d time.Duration) {
	fault := storeFault{failure: pick(f.rand, fails, hangs, listsNothing), addrs: addrs, until: time.Now().Add(d)}
	f.journal.event("the store %s for %v, on the machines %v (none means all)", fault.failure, d, fault.addrs)
	f.bucket.inject(fault)
	f.during(d, func() { f.journal.event("the store works") }, noClaim)
}

// leader returns the pods that consider themselves the Raft leader.
func (f *fleet) leader() []*pod {
	return slices.DeleteFunc(f.voting(), func(p *pod) bool {
		s, err := p.process.Load().Status(f.t.Context())
		return err != nil || s.Leader != p.name
	})
}
