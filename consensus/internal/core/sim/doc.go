// Package sim runs a whole cluster of replicas and its clients in one goroutine under
// one seed, and checks after every step that nothing promised is broken.
//
// Real are package replica with raft, the machine, the log on a disk of package vfs,
// and the founding. Simulated are time, clocks that run at rates of their own, the
// network (loss, doubles, delay, reordering, one-way cuts, partitions), disks that
// are slow, hang, fill up, fail, rot or lose power in the middle of a write,
// processes that stop, crash and come back, machines that sleep, and clients that
// hold sessions, locks, leaderships, keys, counters and tasks by the same commands
// and the same rules as packages session, hold and consensus.
//
// With [Config.Seats] there are more nodes than voters, and votes change hands by
// package voters: nodes die for good, lose their directories and come back as newcomers,
// or leave, and trouble strikes in the middle of a change.
//
// Each seed also draws a cluster version, an upgrade in mid-run and a cleanup batch, and
// may step the wall clocks. See docs/design/testing.md.
//
// A run ends in one of two ways. Either all faults end, and everything must come to
// rest; or with [Config.Alive] most nodes and some clients are chosen, all other
// trouble stays for ever, and these must suffice.
//
// # Where things are
//
//	the world     world.go, time.go, net.go, versions.go
//	a node        node.go, disk.go, serve.go, catchup.go, found.go, seats.go
//	a client      client.go, lease.go, resume.go; work.go and what it begins: locks.go, kinds.go,
//	              keys.go, tasks.go, bulk.go, retain.go
//	trouble       faults.go and its neighbours, contest.go; mutant.go for rules that are broken on purpose
//	the judge     check.go and what ends in _check.go; live.go for what must go on
//
// # Invariants
//
// Everything that is committed is applied a second time by a reference machine, one
// entry at a time, and checked there:
//
//   - R1: each replica at an applied index has the reference's hash, and now and then
//     its digest; no index ever has two entries.
//   - W1: what was answered stays in the log, through every loss of power. What a disk
//     has acknowledged is there when it is opened, or the log says that it is damaged.
//   - L1, L2, L3: command.Check after each entry; tokens of a name are consecutive.
//   - L4: copies of a command have one effect: counters return each value once.
//   - S1: when a lock or a task goes to another, nobody else believes to have it. That holds
//     for whole sessions, too, which are suspended, resumed by another client while the one
//     before lives on, and ended by operators. Readers believe together, and holders of
//     permits within their number. Whoever believes has the hold in the log, as far as that is
//     applied.
//   - A hold that is revoked is over by the deadline that its session had, whatever its
//     owner does, and never before that unless it gives it back (protocol 1). In some runs
//     holds are taken by force: there only guards are judged (P5).
//   - T1, T2: an end under an old claim changes nothing; each task that was
//     acknowledged is done once or still known.
//   - F1: one genesis is decided, whatever happens to the founding.
//   - V1: a change begins when the last one is over, and only if the live voters are a
//     majority of both groups; learner first, demoted before removed, the leadership moved
//     first; no raft id votes twice in a term; what must be refused is. At last the wanted
//     number of voters lives.
//   - A node that the logs of the others do not reach catches up by a snapshot, and has
//     the reference's state then (protocol 17).
//   - A leader sends a peer the entries at a position again only after an answer of that peer.
//   - Reads see everything acknowledged before they began (P1), watches every change
//     once and in order (P7).
//   - New work succeeds within 5 s of cluster time after the last fault (P10). Once the
//     sessions of the dead are over (protocol 18) every call has ended.
//
// The checks have teeth: each mutant in this package breaks one rule, and the tests
// demand that some seed notices.
//
// # Concurrency
//
// None. The one source of randomness besides the seed is raft's own, crypto/rand: a
// test makes it repeat with cryptotest.SetGlobalRandom. Then a seed repeats bit for
// bit, in every process.
//
// # Failure
//
// A broken invariant ends the run; the Report names it, the step and the seed.
package sim
