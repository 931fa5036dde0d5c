package vfs

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"
)

// On Windows, that is the mode of a file which OneDrive manages.
func TestNobodyIsAdvisedToRemoveAnIrregularFile(t *testing.T) {
	err := checkKind(fs.ModeIrregular)
	require.ErrorIs(t, err, ErrIrregular)
	require.ErrorContains(t, err, "keep it")
	require.NotContains(t, err.Error(), "remove")
}
