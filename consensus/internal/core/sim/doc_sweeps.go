// # What a seed chooses
//
//   - The cluster version, which the leader sets through the log. Runs without clients stay at
//     version 1. Two thirds of the runs that start below the newest version raise it in mid-run.
//   - A cleanup batch of 1, 2, 10 or the default. With a small one, clients also end many holds at once,
//     which leaves a backlog (protocol 37).
//   - Clock rates that are up to 10% off, and wall clocks that step up to 4 minutes ahead or behind.
//   - A subset of the faults, including leaders that do not notice a partition, and late nodes.
//
// The two main sweeps run -sim.seeds seeds, and the others a half or a quarter as many. With -short, the
// defaults are 8 seeds and 4 power losses, and the search for mutants is skipped.
//
// From 100 seeds on, TestNoSeedBreaksAPromise fails unless each kind of event occurred. That includes
// entries at every version, upgrades while a lock is held, backlogs, deferred handovers and wall-clock
// jumps. If a kind is scarce, the sweep continues for up to 400 seeds.
//
// The clients use only some commands. TestVariedWorkloads in package machine draws all of them.
package sim
