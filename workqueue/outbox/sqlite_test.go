//go:build sqlite

package outbox_test

import _ "github.com/clatter-go/clatter/internal/test/kit/sqlitetest"

func Example_withADriver() {
	Example()
	// Output: welcome, ada@example.com
}
