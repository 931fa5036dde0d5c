package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/version"
)

const (
	holdsPerRevoke = 4096 // stays within command.MaxElements
	revokesAtOnce  = 64   // commands that are sent at a time, so that they share commits
)

// Lock describes a lock, a semaphore or an election. A name that the cluster does not know is free.
func (in *Inspector) Lock(ctx context.Context, space command.Space, name string) (command.LockInfo, error) {
	info, err := ask.Lock(space, name, 0).Named("refused").From(ctx, in.ledger)
	if errors.Is(err, ask.ErrNotFound) {
		return command.LockInfo{Name: name}, nil
	}
	return info, err
}

// RevokeHolds revokes r.Holds, and no hold that has come since. It returns how many of them had not ended, also
// with an error.
func (in *Inspector) RevokeHolds(ctx context.Context, r command.Revoke) (n int, err error) {
	if len(r.Holds) == 0 { // it would stand for any holder
		return 0, invalid("revoke %s: name its holds", display.Quote(r.Name))
	}

	all, err := in.revocations(ctx, r)
	if err == nil {
		n, err = in.revoke(ctx, all)
	}
	if err != nil {
		return n, fmt.Errorf("revoke %s: %w", display.Quote(r.Name), err)
	}
	return n, nil
}

// revocations returns the commands that carry out r.
func (in *Inspector) revocations(ctx context.Context, r command.Revoke) (all []command.Revoke, _ error) {
	switch err := in.ledger.RequireVersion(ctx, version.NamedHolds); {
	case errors.Is(err, consensus.ErrVersion):
		return in.revocationsByToken(ctx, r, err)
	case err != nil:
		return nil, err
	}

	for holds := range slices.Chunk(r.Holds, holdsPerRevoke) {
		one := r
		one.Holds = holds
		all = append(all, one)
	}
	return all, nil
}

// revocationsByToken serves a cluster below version.NamedHolds. Readers share their token, so it fails with tooOld
// if there is one that r does not name.
func (in *Inspector) revocationsByToken(ctx context.Context, r command.Revoke, tooOld error) (all []command.Revoke, _ error) {
	info, err := in.Lock(ctx, r.Space, r.Name)
	if err != nil {
		return nil, err
	}
	named := map[command.HoldRef]bool{}
	for _, ref := range r.Holds {
		named[ref] = true
	}

	holders := slices.DeleteFunc(info.Holders, func(o command.Owner) bool { return !named[o.Hold] })
	if len(holders) > 0 && holders[0].Shared {
		if uint64(len(holders)) < info.Held {
			return nil, fmt.Errorf("it has readers that were not shown: %w", tooOld)
		}
		holders = holders[:1]
	}

	for _, o := range holders {
		one := r
		one.Token, one.Holds = o.Token, nil
		all = append(all, one)
	}
	return all, nil
}

// revoke sends the commands, and returns how many holds they have found.
func (in *Inspector) revoke(ctx context.Context, all []command.Revoke) (n int, _ error) {
	for batch := range slices.Chunk(all, revokesAtOnce) {
		results, errs := make([]command.Result, len(batch)), make([]error, len(batch))
		var sent sync.WaitGroup
		for i := range batch {
			sent.Go(func() { results[i], errs[i] = in.ledger.Do(ctx, command.OpRevoke, &batch[i]) })
		}
		sent.Wait()

		for i, res := range results {
			if errs[i] == nil && res.Code != command.NotFound {
				errs[i] = outcome.Refused("refused", res)
				n += int(res.N)
			}
		}
		if err := cmp.Or(errs...); err != nil {
			return n, err
		}
	}
	return n, nil
}
