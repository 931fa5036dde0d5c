package shard

import (
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

// Errors to test for.
var (
	ErrNotFound = errors.New("not found") // of a group, a shard or a node
	ErrNoOwner  = errors.New("the shard has no owner")
	ErrMismatch = errors.New("the group has other shards")
	ErrInUse    = errors.New("the group is in use")

	// ErrMoved is the cause of the end of a function's context when its shard goes to another node,
	// is removed, or starts again with another count.
	ErrMoved = errors.New("the shard is being handed over")
)

// MismatchError says that [Config] disagrees with the stored group. It Is [ErrMismatch].
type MismatchError struct {
	Want, Have int // the counts of the Config and of the cluster; 0 stands for named shards
}

// Error gives both counts and the remedy.
func (e *MismatchError) Error() string {
	describe := func(count int) string {
		if count == 0 {
			return "named shards"
		}
		return display.Count(count, "numbered shard")
	}
	return fmt.Sprintf("the cluster has %s, and this node expects %s: "+
		"correct its Config, or leave Count and Named unset to accept the cluster's",
		describe(e.Have), describe(e.Want))
}

// Is makes the error an ErrMismatch.
func (e *MismatchError) Is(target error) bool { return target == ErrMismatch }

var errNoGroup = fmt.Errorf("%w: no node has run it with Config.Count or Config.Named", ErrNotFound)

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", consensus.ErrInvalid, fmt.Sprintf(format, args...))
}

func noShard(name string) error { return fmt.Errorf("shard %s: %w", display.Quote(name), ErrNotFound) }

// isFinal reports whether repeating the call cannot help.
func isFinal(err error) bool {
	for _, final := range []error{consensus.ErrClosed, consensus.ErrDenied, consensus.ErrInvalid, ErrMismatch, ErrNotFound} {
		if errors.Is(err, final) {
			return true
		}
	}
	return false
}

// wrap adds the operation and the group to an error that is not nil.
func (g *Group) wrap(op string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s shard group %s: %w", op, display.Quote(g.name), err)
}
