// Package modeltest tests queues on whole nodes under random combinations of options, in fake time.
// It consists of tests only.
//
// Each seed draws a plan: a cluster, the settings and workers of two queues, and a subset of the task
// options, handler behaviors, calls and faults. Small subsets make rare pairs of features meet often.
// One caller then makes random calls, and the test checks the promises of docs/guides/queues.md through the
// public API alone: at each start of an attempt, after each call, and in a final audit of every task.
//
// A seed fixes the plan but not the order of goroutines, so a failure may need several runs:
//
//	go -C internal/test/external test ./modeltest -run Promises -model.first 17 -model.seeds 1 -model.trace -count 5
//
// A second test checks the promise of docs/guides/tenants.md. It runs one tenant alone and beside noisy ones with
// random habits, and compares what that tenant gets. The flag -model.tenants sets its number of seeds.
package modeltest
