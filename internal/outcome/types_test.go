package outcome

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func TestErrorsWithHiddenStateCanBeWrittenAsYAML(t *testing.T) {
	text, err := yaml.Marshal(NewDamagedError("log", 7, "checksum mismatch", fs.ErrInvalid))
	require.NoError(t, err)
	require.Equal(t, "file: log\noffset: 7\nreason: checksum mismatch\n", string(text))

	text, err = yaml.Marshal(OutcomeLost(ErrSessionExpired))
	require.NoError(t, err)
	require.Equal(t, "{}\n", string(text))
}
