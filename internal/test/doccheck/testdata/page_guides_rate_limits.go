package page

import "testing"

func TestStatementsSucceed(t *testing.T) { runStatements(t, nil) }
