package api

import (
	"cmp"
	"context"
	"errors"
	"unicode/utf8"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
)

func (h *Handler) get(ctx context.Context, c *caller, req *pb.GetRequest) (*pb.Entry, error) {
	if err := h.authorize(c, 0, reading(permit.Key, req.Key)); err != nil {
		return nil, err
	}
	return readWithin(ctx, c.answer, func() (*pb.Entry, int, error) {
		e, err := h.keys.Get(ctx, req.Key)
		res := entryOf(e)
		return res, sizeOf(res), err
	})
}

func readingPrefix(prefix string) permit.Access {
	return permit.Access{Action: permit.Read, Kind: permit.Key, Name: prefix, Prefix: true}
}

func (h *Handler) scan(ctx context.Context, c *caller, req *pb.ScanRequest) (*pb.ScanResponse, error) {
	if err := h.authorize(c, 0, readingPrefix(req.Prefix)); err != nil {
		return nil, err
	}
	return readWithin(ctx, c.answer, func() (*pb.ScanResponse, int, error) {
		page, err := h.keys.ScanPage(ctx, kv.Range{Prefix: req.Prefix, Start: string(req.Cursor), Limit: int(min(req.Limit, 1<<20))})
		res := &pb.ScanResponse{Cursor: []byte(page.Next.Start)}
		for _, e := range page.Entries {
			res.Entries = append(res.Entries, entryOf(e))
		}
		return res, sizeOf(res), err
	})
}

func (h *Handler) deletePrefix(ctx context.Context, c *caller, req *pb.DeletePrefixRequest) (*pb.DeletePrefixResponse, error) {
	write := permit.Access{Action: permit.Write, Kind: permit.Key, Name: req.Prefix, Prefix: true}
	if err := h.authorize(c, command.OpTxn, write, readingPrefix(req.Prefix)); err != nil {
		return nil, err
	}
	opts, err := h.guardOption(c, req.Guard)
	if err == nil {
		err = c.answer.await(ctx, kv.MaxValue) // the call holds one page of keys at a time
	}
	if err != nil {
		return nil, err
	}
	deleted, err := h.keys.DeletePrefix(ctx, req.Prefix, opts...)
	if errors.Is(err, consensus.ErrUnknown) || (err != nil && deleted > 0) {
		return nil, refuse(consensus.ErrUnknown, "at least %d keys are deleted, so repeat the call for the rest: %v", deleted, cmp.Or(context.Cause(ctx), err))
	}
	return &pb.DeletePrefixResponse{Deleted: uint32(deleted)}, guardError(err)
}

// guardOption returns the option for a request's guard, if it has one.
func (h *Handler) guardOption(c *caller, id *string) ([]kv.PutOption, error) {
	if id == nil {
		return nil, nil
	}
	_, g, err := findGrant[*hold](h, c, *id)
	if err != nil {
		return nil, err
	}
	return []kv.PutOption{kv.Guard(g)}, nil
}

// guardError reports a stale guard as Txn does.
func guardError(err error) error {
	if errors.Is(err, lock.ErrStaleToken) {
		return errGrantEnded
	}
	return err
}

var changeKinds = map[kv.Kind]pb.Change_Kind{kv.Init: pb.Change_INIT, kv.Synced: pb.Change_SYNCED, kv.Put: pb.Change_PUT, kv.Delete: pb.Change_DELETE}

func changeOf(c kv.Change) *pb.Change {
	res := &pb.Change{Kind: changeKinds[c.Kind], Revision: uint64(c.Rev), Last: c.Last, Expired: c.Expired}
	if c.Kind != kv.Synced {
		res.Entry = entryOf(c.Entry)
	}
	return res
}

func entryOf(e kv.Entry) *pb.Entry {
	res := &pb.Entry{Key: e.Key, Value: e.Value, Revision: uint64(e.Rev), Created: uint64(e.Created)}
	if !utf8.ValidString(e.Key) {
		res.Key, res.BinaryKey = "", []byte(e.Key)
	}
	return res
}
