// Package explore checks package forming against the promises of docs/design/forming.md. It has only tests.
//
// They put the real decisions into a model of up to five nodes and a store, and visit every state that a
// bounded number of faults can lead to. Raft, gossip and the callers that collect the evidence are modelled.
// Package consensus/internal/core/sim/planted shows that the tests notice a bug in each rule. See docs/design/testing.md.
//
// The model allows two faults on up to four nodes, and with -explore.deep three on three and two on five.
// It is coarse: time passes in steps of 5 s, a majority that can talk has a leader, and there are no load
// balancers. States are compared by a hash that ignores the names of nodes, so only one of several equally
// current survivors is tried. A second model follows up to two clusters that take over a store or its copy.
package explore
