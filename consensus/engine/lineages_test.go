package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/forming"
)

func TestNewsOfTheLostGroupKeepsTheLineageOfItsSuccessor(t *testing.T) {
	var l lineages
	lost, next := forming.Group{Cluster: 1}, forming.Group{Cluster: 1, Epoch: forming.NextEpoch(0, 7)}
	l.merge(next, forming.Lineage{Origin: 1, Generation: 2})
	l.merge(lost, forming.Lineage{Origin: 1, Generation: 1})
	require.EqualValues(t, 2, l.of(next).Generation)
	require.False(t, l.of(forming.Group{Cluster: 2}).Known())
}
