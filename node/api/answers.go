package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/clatter-go/clatter/consensus"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
)

// A caller must take writeChunk bytes within writeTimeout, or its call ends.
const (
	writeTimeout = 30 * time.Second
	writeChunk   = 64 << 10
)

// timedWriter gives each write a deadline. There is none between writes, when a stream may be idle.
type timedWriter struct {
	http.ResponseWriter
	control *http.ResponseController
}

func newTimedWriter(w http.ResponseWriter) timedWriter {
	return timedWriter{w, http.NewResponseController(w)}
}

func (w timedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w timedWriter) setDeadline(t time.Time) {
	_ = w.control.SetWriteDeadline(t) // a host's middleware may hide it
}

func (w timedWriter) Write(b []byte) (written int, err error) {
	defer w.setDeadline(time.Time{})
	for chunk := range slices.Chunk(b, writeChunk) {
		w.setDeadline(time.Now().Add(writeTimeout))
		n, err := w.ResponseWriter.Write(chunk)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func (w timedWriter) FlushError() error {
	defer w.setDeadline(time.Time{})
	w.setDeadline(time.Now().Add(writeTimeout))
	return w.control.Flush()
}

// Flush is for Connect, whose next write then fails.
func (w timedWriter) Flush() { _ = w.FlushError() }

// finish limits what the server writes after the handler has returned.
func (w timedWriter) finish() { w.setDeadline(time.Now().Add(writeTimeout)) }

// sizeOf estimates the memory of an answer.
func sizeOf(res any) int {
	m, ok := res.(proto.Message)
	if !ok {
		return 0
	}
	size := proto.Size(m)
	m.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if f.IsList() {
			size += v.List().Len() * elementBytes
		}
		return true
	})
	return size
}

// deliver exempts the answer from the budget, because the task's lease would run while it waits. That
// costs one more copy of each reserved task, since a repeat beside that answer is charged.
func (c *caller) deliver(r *reservation) {
	if r.delivering.CompareAndSwap(false, true) {
		c.delivery = &r.delivering
	}
}

// answered releases what the answer has held.
func (c *caller) answered() {
	c.answer.release()
	if c.delivery != nil {
		c.delivery.Store(false)
	}
}

// chargeAnswer waits until the caller's budget has capacity for encoding and writing an answer.
func (c *caller) chargeAnswer(ctx context.Context, res any) error {
	if c.delivery != nil {
		return nil
	}
	err := c.answer.await(ctx, sizeOf(res))
	if _, reserved := res.(*pb.ReserveTaskResponse); reserved && err != nil {
		return fmt.Errorf("%w: the session has a task: %w", consensus.ErrUnknown, err)
	}
	return err
}

// sendWithin sends a message of a stream within the caller's budget.
func sendWithin[Res any](ctx context.Context, h *Handler, c *caller, res *Res, send func(*Res) error) error {
	if _, charged := any(res).(*pb.Change); !charged { // see backlog
		s := h.quotas.budgets.changes.shareOf(c)
		defer s.release()
		if err := s.await(ctx, sizeOf(res)); err != nil {
			return err
		}
	}
	if err := send(res); err != nil {
		return refuse(context.Canceled, "%v", err)
	}
	return nil
}

// readWithin charges s for the result of a read whose size nobody knows beforehand. If s cannot grow
// at once, the result is dropped, and read again when it can. The first attempt holds nothing, so
// reads that wait for the cluster do not hold each other up. A read may also return only a size.
func readWithin[Res any](ctx context.Context, s *share, read func() (res *Res, size int, err error)) (*Res, error) {
	for {
		res, size, err := read()
		// A result that has grown a little since its wait is not worth another one.
		if err != nil || (res != nil && (s.try(size) || size <= s.held+s.held/4)) {
			return res, err
		}
		if err := s.await(ctx, size); err != nil {
			return nil, err
		}
	}
}
