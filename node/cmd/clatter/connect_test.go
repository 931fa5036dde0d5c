package main

import "testing"

func TestAnAgentServesNodesThatJoinIt(t *testing.T) {
	t.Parallel()
	shared(t).node(t)
}
