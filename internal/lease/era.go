package lease

import (
	"context"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
)

// ReadEra returns the cluster's present era and revision. The caller must be allowed to read the keys below prefix.
func ReadEra(ctx context.Context, cluster ask.Reader, prefix string) (command.Era, command.Rev, error) {
	s, err := ask.FirstKey(prefix).Named("read the revision").From(ctx, cluster)
	return s.Era, s.Rev, err
}
