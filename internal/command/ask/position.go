package ask

import "github.com/clatter-go/clatter/internal/command"

// A Position is how far a cluster has come.
type Position struct {
	Rev  command.Rev // from version.SmallNumbers on
	Term uint64      // the Raft term; only the gateway of another site reports it
}

// ClusterPosition reads the position of a cluster. It needs no permission.
func ClusterPosition() Query[Position] {
	return converted(Version().Raw, anyCode, func(res command.Result) (Position, error) {
		return Position{Rev: res.Rev, Term: uint64(res.Token)}, nil
	})
}
