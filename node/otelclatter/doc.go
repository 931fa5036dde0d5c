// Package otelclatter reports what a node does to OpenTelemetry, as spans and as metrics.
//
//	n, err := node.Start(ctx, node.Config{Hooks: []observe.Hooks{otelclatter.Hooks()}})
//
// Trace context travels with a task, so one trace spans the submitter and the worker. Task spans
// follow version 1.44.0 of the semantic conventions for messaging. The package uses the
// OpenTelemetry API only; the program installs an SDK. The [manual] lists the
// spans and their parents.
//
// # Spans
//
// Lock and election spans are of the kind Internal, and have clatter.node, clatter.lock.name,
// clatter.lock.kind and clatter.lock.token. clatter.lock.end is released, revoked, closed or lost, and
// only lost is an error. A leadership is two short spans, because an open span is never exported. Work
// under it starts its own traces.
//
// Calls are Client spans. They need a recording parent, so that lease renewals start no traces. The Raft
// leader makes no spans, because one log entry holds the commands of many traces.
//
// Task spans are of the kinds Producer and Consumer. They add clatter.node, clatter.task.attempt and
// clatter.task.stolen to the messaging conventions. A snooze (clatter.task.snoozed) and a duplicate
// submit (clatter.task.duplicate) are not errors.
//
// # Instruments
//
//	clatter.lock.wait, clatter.lock.hold   histogram, seconds   kind, class
//	clatter.lock.failed                    counter              kind, class, reason
//	clatter.lock.lost                      counter              kind, class
//	clatter.election.won                   counter              class
//	clatter.call                           histogram, seconds   op
//	clatter.task.delay, clatter.task.run   histogram, seconds   queue
//	clatter.raft.leader_changes            counter
//	clatter.raft.leaderless                counter, seconds, added when an outage ends
//
// They measure the same as the built-in metrics of those names, except that every volatile task is timed.
// The gauges and the count of dropped carries are in /metrics only.
//
// [manual]: https://github.com/clatter-go/clatter/blob/main/docs/guides/tracing.md
package otelclatter
