// Package planted checks that the tests notice a bug in each of clatter's differences from stock Raft,
// and in each rule for forming a cluster.
//
// It has only tests. They compile all the bugs into copies of the production sources with
// go test -overlay, switch on one at a time, and require a named test to fail. Each bug is a text replacement.
// -v -run 'Caught/sim/quorum_check' shows how one is caught.
//
// There is a bug for each row of "Differences from stock Raft" in docs/design/architecture.md, and for each item
// in doc_messages.go of package replica. When you add one or change a replaced line, edit bugs_test.go or
// forming_test.go.
//
// No bug depends on a search over seeds. With -short, only the documented differences and the replaced text are checked.
package planted
