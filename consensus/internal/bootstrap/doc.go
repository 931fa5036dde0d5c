// Package bootstrap forms a cluster once, or finds an existing one, and stores the node's Raft
// identity. It gives the rules of internal/founding a disk and a network.
//
// A Raft ID belongs to one directory for good. A directory whose log is gone gets a new one
// (protocol 14).
package bootstrap
