// Package webtest runs a small HTTP service on three real processes, while its clients disconnect at
// random and its leader is killed twice. It contains only tests, which need the build tag procedures.
// .ci/long web runs it for ten minutes, and this command for one:
//
//	go -C internal/test/external test -tags procedures -count=1 -v ./webtest -web.duration 1m
//
// The handlers write keys, take locks, ask a limiter and submit tasks with the request's context. 300 clients
// send 200 requests a second and disconnect from a fifth of them, and a few large uploads are mostly abandoned.
// No call may be refused, the latency must return within 5 s of each kill, and no process's live heap or
// goroutines may grow. The service listens on six loopback ports, from -web.port.
package webtest
