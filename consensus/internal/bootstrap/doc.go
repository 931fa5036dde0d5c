// Package bootstrap forms a cluster once, or finds an existing one, and stores the node's Raft
// identity. It gives the rules of consensus/internal/core/founding a disk and a network.
//
// A Raft ID belongs to one directory for good. A directory whose log is gone gets a new one
// (protocol 14).
//
// A seed that no node advertises may be a load balancer, and never counts toward the majority of seeds
// (protocol 7). Instead, all Expect nodes must account for every seed: one of them advertises it, or
// 16(n+1) dials in a row, each from a new port, reach only the same n members. An even balancer hides
// another node from those dials with a probability of about 1 in 10 million. Unless one seed is
// advertised, the dials must also reach every node that takes part, which a balancer with session
// affinity prevents.
package bootstrap
