//go:build sqlite

package lock_test

import _ "github.com/clatter-go/clatter/internal/test/kit/sqlitetest"

func ExampleNewSQLFence_withADriver() {
	ExampleNewSQLFence()
	// Output:
	// <nil> <nil> <nil>
	// fence "stock": token 7 after 8: the fencing token is stale: a later holder was admitted
	// <nil> 7 of 10 are left
}
