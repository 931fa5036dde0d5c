// Package sqlite tests the outbox, saga.SQLOnce and the SQL fence on a database that needs no server.
package sqlite

import (
	"testing"

	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }
