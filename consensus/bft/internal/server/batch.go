package server

import (
	"crypto/ed25519"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

// SignCommands returns a transaction with commands that the client would never send, for tests of a
// dishonest member. All transactions of one key belong to one stream, so number must differ.
func SignCommands(cluster string, key ed25519.PrivateKey, number uint64, cmds ...command.Cmd) []byte {
	b := wire.Batch{Number: number}
	for i := range cmds {
		b.Calls = append(b.Calls, wire.Call{ID: uint64(i), Kind: wire.CallCommand, Body: cmds[i].Encode()})
	}
	return wire.Sign(wire.KindBatch, cluster, key, b.Encode())
}
