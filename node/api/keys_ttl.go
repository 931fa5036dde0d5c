package api

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
)

func (h *Handler) getTTL(ctx context.Context, c *caller, req *pb.GetRequest) (*pb.TTL, error) {
	if err := h.authorize(c, 0, reading(permit.Key, req.Key)); err != nil {
		return nil, err
	}
	left, err := h.keys.TTL(ctx, req.Key)
	return &pb.TTL{TtlMs: uint64((left + time.Millisecond - 1).Milliseconds())}, err // rounded up, because 0 means no TTL
}

func (h *Handler) touch(ctx context.Context, c *caller, req *pb.TouchRequest) (*pb.WriteResponse, error) {
	if req.TtlMs == 0 {
		return nil, invalid("ttl_ms must be above 0")
	}
	if err := h.authorize(c, command.OpTxn, writing(permit.Key, req.Key)); err != nil {
		return nil, err
	}
	opts, err := h.guardOption(c, req.Guard)
	if err != nil {
		return nil, err
	}
	opts = append(opts, kv.TTL(fromMillis(req.TtlMs)))
	if req.IfRevision != nil {
		if err := h.authorize(c, 0, reading(permit.Key, req.Key)); err != nil {
			return nil, err
		}
		opts = append(opts, kv.IfRev(kv.Rev(*req.IfRevision)))
	}
	rev, err := h.keys.Touch(ctx, req.Key, opts...)
	return &pb.WriteResponse{Revision: uint64(rev)}, guardError(err)
}
