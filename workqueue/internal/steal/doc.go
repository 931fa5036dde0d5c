// Package steal chooses the nodes to take tasks from, and reports the outcomes to them.
//
// Each queue has a [Thief], which keeps a [Victim] for every other node. It learns where tasks wait
// from responses, from gossip, and through [Lifelines]: a node that had nothing to give remembers the
// thief and notifies it later. The durable and the volatile queue implement [Queue], which transfers
// the tasks. A node that has stealing turned off can still be stolen from.
package steal
