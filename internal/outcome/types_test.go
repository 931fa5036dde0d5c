package outcome

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/clatter-go/clatter/consensus"
)

func TestErrorsWithHiddenStateCanBeWrittenAsYAML(t *testing.T) {
	text, err := yaml.Marshal(NewDamagedError("log", 7, "checksum mismatch", fs.ErrInvalid))
	require.NoError(t, err)
	require.Equal(t, "file: log\noffset: 7\nreason: checksum mismatch\n", string(text))

	text, err = yaml.Marshal(OutcomeLost(consensus.ErrSessionExpired))
	require.NoError(t, err)
	require.Equal(t, "{}\n", string(text))
}
