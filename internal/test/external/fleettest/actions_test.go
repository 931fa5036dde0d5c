package fleettest

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/version"
)

// remove stops pods, after telling the checker what that may cost.
func (f *fleet) remove(signal stopSignal, pods ...*pod) {
	rest := slices.DeleteFunc(f.voting(), func(p *pod) bool { return slices.Contains(pods, p) })
	handsOver := signal == sigterm && !f.exposure.has(silence) && !f.exposure.mayLeadToTwoGroups() && !f.checker.mayLose.Load()
	if !f.store && !slices.ContainsFunc(rest, func(p *pod) bool { return f.keepsHistory(p, handsOver) }) {
		f.checker.hasHistory.Store(false)
		f.checker.mayLose.Store(true)
	}
	f.removeKeepingHistory(signal, pods...)
}

// removeKeepingHistory is remove where the platform has waited for Ready, so that a copy must remain.
func (f *fleet) removeKeepingHistory(signal stopSignal, pods ...*pod) {
	if f.exposure.has(silence) || signal == sigkill && !f.tolerates(len(pods)) {
		f.checker.mayLose.Store(true)
	}
	f.stop(signal, pods...)
	for _, p := range pods {
		err := p.process.Load().err
		switch {
		case signal == sigkill || err == nil:
		case f.checker.mayLose.Load() || f.exposure.has(silence) || f.exposure.has(noClaim) || f.exposure.mayLeadToTwoGroups():
			f.checker.mayLose.Store(true)
		default:
			f.t.Errorf("%s did not stop in good order: %v", p, err)
		}
	}
}

// keepsHistory reports whether p has a replica of the group with the history, or will be handed one.
func (f *fleet) keepsHistory(p *pod, handsOver bool) bool {
	proc := p.process.Load()
	s, err := proc.Status(f.t.Context())
	return err == nil && proc.sawHistory.Load() && (handsOver || s.Applied > 0 && slices.Contains(slices.Concat(s.Voters, s.Standbys), p.name))
}

// tolerates reports whether the cluster keeps its quorum if n pods crash.
func (f *fleet) tolerates(n int) bool {
	leaders := f.leader()
	if len(leaders) != 1 {
		return false
	}
	s, err := leaders[0].process.Load().Status(f.t.Context())
	return err == nil && s.Tolerates >= n
}

// naming says what a pod's successor keeps.
type naming string

const (
	sameName   naming = "the same name and address"
	newName    naming = "a new name at the same address"
	newAddress naming = "a new name and address"
)

func (f *fleet) naming() naming {
	if f.list == service {
		return pick(f.rand, sameName, newName, newAddress, newAddress)
	}
	return pick(f.rand, sameName, sameName, newName)
}

// successors returns the pods that replace stopped ones, and unlists the addresses that they give up.
func (f *fleet) successors(how naming, old ...*pod) (specs []podSpec) {
	for _, p := range old {
		spec := p.podSpec
		if how != sameName {
			spec.name = f.newName()
		}
		if how == newAddress {
			unlist(p)
			spec.machine = f.newMachine()
		}
		specs = append(specs, spec)
	}
	return specs
}

// roll replaces the pods one by one, and waits for each to be ready.
func (f *fleet) roll(signal stopSignal, how naming, pods []*pod) {
	f.journal.event("rolling restart by %s, with %s", signal, how)
	f.awaitReady(f.pods...)
	for _, p := range pods {
		if f.exposure.mayLeadToTwoGroups() { // the last pod may have been ready in another group
			f.remove(signal, p)
		} else {
			f.removeKeepingHistory(signal, p)
		}
		f.awaitReady(f.start(f.successors(how, p)...)...)
	}
}

// everyPod returns the pods that may vote in random order, and then the others.
func (f *fleet) everyPod() []*pod {
	return append(f.some(len(f.pods)), slices.DeleteFunc(slices.Clone(f.pods), func(p *pod) bool { return !p.nonVoter })...)
}

func (f *fleet) rollingDeploy() {
	f.roll(pick(f.rand, sigterm, sigterm, sigkill), f.naming(), f.everyPod())
}

// surgeDeploy starts each new pod before it stops an old one.
func (f *fleet) surgeDeploy() {
	f.journal.event("rolling deploy with a surge")
	for _, p := range f.everyPod() {
		f.awaitReady(f.start(f.newSpecs(1, p.nonVoter)...)...)
		f.remove(sigterm, p)
		unlist(p)
	}
}

// restart stops pods at once, and starts their successors a little later.
func (f *fleet) restart(signal stopSignal, pods []*pod) {
	f.remove(signal, pods...)
	specs := f.successors(f.naming(), pods...)
	f.wait(f.seconds(0, 0, 1, 6))
	f.start(specs...)
}

// stopAllDeploy restarts all pods that may vote. Non-voters survive it.
func (f *fleet) stopAllDeploy() { f.restart(sigterm, f.voting()) }

// restartSome restarts the pods that were started first, which a partial Join names, or any others.
func (f *fleet) restartSome() {
	f.restart(sigterm, pick(f.rand, f.voting()[:min(f.size-1, 3)], f.some(1+f.rand.IntN(f.size-1))))
}

func (f *fleet) crash() {
	f.restart(sigkill, pick(f.rand, f.some(1), f.some(2), f.some(3), f.voting()[:min(f.size, 3)], f.voting()))
}

// crashLoop kills one pod several times, whether it has become ready or not.
func (f *fleet) crashLoop() {
	p, uptime := f.some(1)[0], pick(f.rand, 300*time.Millisecond, 2*time.Second, 6*time.Second)
	for range 3 {
		f.remove(sigkill, p)
		f.wait(restartDelay)
		p = f.start(p.podSpec)[0]
		f.wait(uptime)
	}
}

// scale adds pods, and then removes as many.
func (f *fleet) scale() {
	n := 1 + f.rand.IntN(3)
	added := f.start(f.newSpecs(n, false)...)
	f.awaitReady(added...)
	surplus := f.some(n)
	f.remove(sigterm, surplus...)
	unlist(surplus...)
}

// rollback deploys the current build over the previous one, and then the previous one again.
func (f *fleet) rollback() {
	rolling := f.rand.IntN(2) == 0
	for _, f.level = range []int{0, previousLevel} {
		if rolling {
			f.roll(sigterm, f.naming(), f.everyPod())
		} else {
			f.restart(sigterm, f.everyPod())
			f.awaitReady(f.pods...)
		}
	}
}

// previousLevel is the build level that a fleet with rollbacks starts from.
const previousLevel = int(version.Newest) - 1

// blueGreen starts a second fleet with a list of its own on the same store, and then stops the first.
func (f *fleet) blueGreen() {
	f.journal.event("blue/green deploy")
	blue := slices.Clone(f.pods)
	separate := f.exposure.begin(wrongList)
	f.seeds = &seedList{}
	f.start(append(f.newSpecs(f.size, false), f.newSpecs(f.nonVoters, true)...)...)
	f.wait(f.seconds(2, 20))
	if f.exposure.mayLeadToTwoGroups() {
		f.faults.Wait()
		f.wait(mergeTime + holdTime) // the checker sees whether both still grant the lock
	}
	f.remove(sigterm, blue...)
	unlist(blue...)
	separate()
}

// restartBesideHidden restarts all pods but a few, which are cut off and may still have a quorum.
func (f *fleet) restartBesideHidden() {
	hidden := pick(f.rand, f.minority(), f.majority(), f.majority())
	f.hide(hidden, f.seconds(10, 30))
	f.restart(pick(f.rand, sigterm, sigkill), slices.DeleteFunc(f.voting(), func(p *pod) bool { return slices.Contains(hidden, p) }))
}

// loseMachines cuts pods off and unlists them although they run, which breaks the promise of JoinComplete.
// The platform replaces them. Later they are reachable again, and are deleted after a while.
func (f *fleet) loseMachines() {
	lost := pick(f.rand, f.minority(), f.majority(), f.voting())
	wrong := f.exposure.begin(wrongList)
	f.hide(lost, f.seconds(10, 30, 65))
	f.start(f.successors(newAddress, lost...)...)
	f.faults.Wait()
	wrong()
	f.settle()
	f.remove(sigterm, lost...)
}
