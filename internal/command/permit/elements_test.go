package permit

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

func TestTheLongestListsOfClientsPassInEveryVersion(t *testing.T) {
	testsize.LargeRaced(t)
	const n = 50_000
	end := command.Encode(&command.Finish{Queue: "q", Ends: make([]command.End, 1)})
	for op, m := range map[command.Op]command.Message{
		command.OpTxn:         &command.Txn{Submits: []command.Submit{{Queue: "q", Tasks: make([]command.TaskSpec, n)}}},
		command.OpFinish:      &command.Finish{Queue: "q", Ends: make([]command.End, 4096)},
		command.OpFinishBatch: &command.Batch{Parts: slices.Repeat([]command.Part{{Body: end}}, command.MaxParts)},
	} {
		for v := uint8(version.First); v <= version.Newest; v++ {
			w := codec.Writer(nil, v)
			m.Fields(&w)
			_, err := Decoded(&command.Cmd{Op: op, Body: w.Written()}, int(v))
			require.NoError(t, err, "%T at version %d", m, v)
		}
	}
}

func TestListsOfEmptyElementsAreRefusedExceptByTheStateMachine(t *testing.T) {
	const n = 10_000
	for op, body := range map[command.Op][]byte{
		command.OpSubmit: slices.Concat([]byte{1, 'q'}, binary.AppendUvarint(nil, n), make([]byte, n)),
		command.OpTurn:   command.Encode(&command.Turn{Keys: make([]string, n)}),
	} {
		_, err := Decoded(&command.Cmd{Op: op, Body: body}, version.Second)
		require.ErrorIs(t, err, ErrUnknown)
		_, err = Pinned(&command.Cmd{Op: op, Body: body}, version.Second)
		require.NoError(t, err)
	}
}
