// Package peers measures services and sites on clatter and on Consul in one run. From the
// repository's root:
//
//	go -C internal/test/bench/services test -bench 'DNS|Verdict|RemoteWrite'
//
// It runs the program that CLATTER_TEST_CONSUL names, or else "consul" from PATH; conda-forge has
// version 1.7.3. Without one, the comparisons are skipped. Every port of Consul is bound to
// loopback, and it has no update check, recursor or telemetry. TMPDIR must be on a real disk.
//
// # What is equal
//
// Each cluster has three servers, which sync their logs to the same disk and share the processors
// with the load generator. The systems take turns in short rounds, so that a change in the
// machine's load affects both.
//
// DNS asks one server for the three addresses of a service over UDP, from 16 sockets, and checks
// each answer. Consul is measured with and without its agent cache, and the better rate counts.
//
// Verdict changes a TTL check of one of 100 instances, and stops the clock when all 30 watchers, ten
// on each server, have decoded a list that shows it.
//
// RemoteWrite puts 100 bytes from one site into another, through one hop in each, and returns when
// a majority there has synced them. No delay is added between the sites.
//
// # What is not
//
// clatter's nodes run in the benchmark's process and encrypt their traffic. Consul's servers are
// processes of their own, without encryption, and are called through HTTP with connections kept
// open. That is how a Go program uses each. Consul's watchers are blocking queries that allow stale
// reads, which is its fastest way.
package peers
