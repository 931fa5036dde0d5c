// Package explore checks package forming against the promises of docs/design/forming.md. It has only tests.
//
// They put the real decisions into a model of up to five nodes and a store, and visit every state that a
// bounded number of faults can lead to. Raft, gossip and the callers that collect the evidence are modelled.
// Package consensus/internal/core/sim/planted shows that the tests notice a bug in each rule. See docs/design/testing.md.
package explore
