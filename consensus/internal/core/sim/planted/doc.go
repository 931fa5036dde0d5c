// Package planted checks that the tests notice a bug in each of clatter's differences from stock Raft,
// and in each rule for forming a cluster.
//
// It has only tests. They compile all the bugs into copies of the production sources with
// go test -overlay, switch on one at a time, and require a named test to fail. See docs/design/testing.md.
//
// No bug depends on a search over seeds. With -short, only the documented differences and the replaced text are checked.
package planted
