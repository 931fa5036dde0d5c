// Package peermsg encodes the messages that the queues of different nodes exchange.
//
// Nodes of different releases exchange them, so neither a method name nor a format can change. A new
// message needs a new method or a cluster version.
package peermsg
