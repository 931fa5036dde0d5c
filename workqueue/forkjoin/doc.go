// Package forkjoin runs recursive computations on all processors of this process.
//
// A [Pool] has a fixed number of workers. Work is split by functions that fork: the one who
// forks goes on, and whoever has nothing to do steals the oldest, largest half of what waits.
// What nobody has stolen is run by its own worker when it is joined, at about the cost of a
// call: so split as finely as the problem suggests.
//
//	func fib(w *forkjoin.Worker, n int) int {
//		if n < 2 {
//			return n
//		}
//		left := forkjoin.Fork(w, fib, n-1)
//		right := fib(w, n-2)
//		return left.Join(w) + right
//	}
//
// It is the help-first scheduling of Blumofe and Leiserson, "Scheduling Multithreaded
// Computations by Work Stealing" (1999), on the ring of package workqueue/internal/deque. It knows
// nothing of clusters: for tasks that outlive a process, see package workqueue.
//
// # Concurrency
//
// A Worker belongs to the function that it was given to, and goes no further than the
// functions that that one calls. Any number of goroutines may call [Pool.Run]. Functions
// that wait for something else than a [Future] hold up a worker: use goroutines for those.
//
// A run begins when a worker is free. From then on it never waits for another run, because a
// worker that waits in [Future.Join] helps only its own.
//
// # Failure
//
// A panic, or runtime.Goexit, ends its whole run: [Pool.Run] returns it as a [*PanicError]
// when all that was started has returned. When the ctx of a run ends nothing more of it is
// started. Both unwind functions that join what will never be: their deferred calls run.
package forkjoin
