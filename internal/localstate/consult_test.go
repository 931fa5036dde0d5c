package localstate

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

func TestAConsultSeesTheStateAndCanReplaceIt(t *testing.T) {
	own, newer := machine.Empty(version.Second, 0), machine.Empty(version.Third, 0)
	consult := Consult(func(_ context.Context, r Remains) (Remains, error) {
		require.EqualValues(t, 7, r.Cluster)
		require.Equal(t, own.Encode(), r.State)
		r.State, r.Index = newer.Encode(), 9
		return r, nil
	})
	c, err := consult.Continue(t.Context(), Continuation{
		Group: forming.Group{Cluster: 7},
		State: func(context.Context) (*machine.Machine, error) { return own, nil },
	}, false)
	require.NoError(t, err)
	m, err := c.State(t.Context())
	require.NoError(t, err)
	require.Equal(t, version.Third, m.Version())
	require.EqualValues(t, 9, c.Index)
}
