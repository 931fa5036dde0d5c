package site

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/internal/wire"
)

// A caller has one stream for each remote site. It begins with a hello, which is answered by a
// welcome or a failure. The payload of every frame is four uvarints, the id and three arguments,
// and then the body.
const (
	// From the caller.
	frameHello   byte = 1 // protocolVersion, genesis of the caller's cluster; body "site/node"
	frameDo      byte = 2 // flags; body command.Cmd
	frameQuery   byte = 3 // MaxAge, AtLeast; body command.Query
	frameWatch   byte = 4 // topic, revision; body is the name
	frameCredit  byte = 5 // bytes of a watch that the caller has consumed
	frameCancel  byte = 6 // ends a call or a watch; see endsCancelled
	frameRoute   byte = 7 // id is a session whose events the caller wants
	frameUnroute byte = 8

	// To the caller.
	frameWelcome byte = 16 // genesis and cluster version of the site, flags
	frameResult  byte = 17 // body command.Result
	frameFailure byte = 18 // code and its arguments; body is the text; id 0 ends the stream
	frameEvent   byte = 19 // body command.Event of a session
	frameUpdate  byte = 20 // body command.Event of a watch; without a Kind it is a progress mark
)

// ownQueuesOnly is a flag of a frameDo: its tasks may depend only on tasks of the queues that it
// submits to. The caller's gateway sets it, because it cannot tell which queue a task is in.
const ownQueuesOnly = 1

// endsCancelled is a flag of a frameWelcome: a command or read that is cancelled still gets one last frame,
// which is its answer or failCancelled. Every gateway sets it, because build level 9 reads it.
const endsCancelled = 1

const (
	protocolVersion = 1

	maxFrame    = 4 << 20 // as transport.ClassSite
	maxCommand  = 2 << 20 // as in the caller's own cluster
	maxWatches  = 4096    // on one stream
	maxName     = 8 << 10 // of a watch
	watchWindow = 1 << 20 // bytes of one watch that may be unconsumed; one more update may follow

	helloTimeout = 5 * time.Second
	writeTimeout = 30 * time.Second
)

type frame struct {
	kind byte
	id   uint64
	args [3]uint64
	body []byte
}

func (f frame) append(b []byte) []byte {
	at := len(b)
	b = binary.AppendUvarint(wire.BeginFrame(b, f.kind), f.id)
	for _, arg := range f.args {
		b = binary.AppendUvarint(b, arg)
	}
	b = append(b, f.body...)
	wire.EndFrame(b, at)
	return b
}

// cost is what an update takes of the watchWindow.
func (f frame) cost() uint64 { return uint64(len(f.body)) + 128 }

// parseFrame reads a payload. The body aliases it.
func parseFrame(kind byte, payload []byte) (frame, error) {
	f := frame{kind: kind}
	for _, field := range [...]*uint64{&f.id, &f.args[0], &f.args[1], &f.args[2]} {
		v, n := binary.Uvarint(payload)
		if n <= 0 {
			return frame{}, invalid("a frame of type %d has a malformed header", kind)
		}
		*field, payload = v, payload[n:]
	}
	f.body = payload
	return f, nil
}

// request is a decoded command, query or watch, with what it does.
type request struct {
	permit.Request
	cmd   command.Cmd
	query command.Query
}

// listBytes estimates the memory of the lists that r has beside its frame.
func (r *request) listBytes() int { return 64*len(r.Accesses) + 16*len(r.Sessions) + 8*len(r.Tasks) }

// parseRequest decodes a frameDo, frameQuery or frameWatch. The result aliases f.body.
func parseRequest(f frame, clusterVersion int) (*request, error) {
	r, err := &request{}, permit.ErrUnknown
	switch {
	case f.kind == frameDo && len(f.body) > maxCommand:
		err = fmt.Errorf("a command has %d bytes, and the limit is %d", len(f.body), maxCommand)
	case f.kind == frameDo && r.cmd.Decode(f.body) == nil:
		r.Request, err = permit.Decoded(&r.cmd, clusterVersion)
	case f.kind == frameQuery && command.Decode(f.body, &r.query) == nil:
		r.Request, err = permit.Query(&r.query)
	case f.kind == frameWatch && f.args[0] <= 255 && len(f.body) <= maxName:
		r.Request, err = permit.Watch(command.Topic(f.args[0]), string(f.body))
	}
	if err != nil {
		return nil, invalid("the gateway refuses the request: %v", err)
	}
	return r, nil
}

// conn is a stream of frames. *transport.Stream is one.
type conn interface {
	ReadFrame() (kind byte, payload []byte, err error)
	WriteFrames(frames []byte) error
	Cancel()
}

// readFrame returns the next frame, whose body is valid until the next call. A malformed frame is
// consensus.ErrInvalid.
func readFrame(c conn) (frame, error) {
	kind, payload, err := c.ReadFrame()
	if err != nil {
		return frame{}, err
	}
	return parseFrame(kind, payload)
}

// exchange sends a hello, if there is one, and reads the first frame of a stream.
func exchange(c conn, hello *frame) (frame, error) {
	defer time.AfterFunc(helloTimeout, c.Cancel).Stop()
	if hello != nil {
		if err := c.WriteFrames(hello.append(nil)); err != nil {
			return frame{}, err
		}
	}
	return readFrame(c)
}

// pipe is a conn within one process, for a caller whose own node is the gateway.
type pipe struct {
	end net.Conn
	r   *bufio.Reader
	buf []byte
}

func newPipe() (a, b *pipe) {
	x, y := net.Pipe()
	return &pipe{end: x, r: bufio.NewReaderSize(x, 16<<10)}, &pipe{end: y, r: bufio.NewReaderSize(y, 16<<10)}
}

func (p *pipe) ReadFrame() (kind byte, payload []byte, err error) {
	kind, p.buf, err = wire.ReadFrame(p.r, p.buf[:0], maxFrame)
	return kind, p.buf, err
}

func (p *pipe) WriteFrames(frames []byte) error {
	_, err := p.end.Write(frames)
	return err
}

func (p *pipe) Cancel() { _ = p.end.Close() }

// outbox queues frames from many goroutines for one writer, which sends them in batches.
type outbox struct {
	ready wait.Signal

	mu    sync.Mutex
	buf   []byte
	taken chan struct{} // closed when the writer takes buf; nil if nobody waits for that
}

// outboxLimit is the size above which senders wait.
const outboxLimit = 1 << 20

func newOutbox() *outbox { return &outbox{ready: wait.NewSignal()} }

// send queues f, and waits for space first. It reports false if ctx ended before there was any.
func (o *outbox) send(ctx context.Context, f frame) bool {
	if !o.lockWithSpace(ctx) {
		return false
	}
	defer o.mu.Unlock()
	o.buf = f.append(o.buf)
	o.ready.Notify()
	return true
}

// sendMessage is send for a frame whose body is m, and also returns its cost. It encodes m only once
// there is space, or thousands of waiting watches would each hold a copy of the same change.
func (o *outbox) sendMessage(ctx context.Context, kind byte, id uint64, m command.Message) (cost uint64, ok bool) {
	if !o.lockWithSpace(ctx) {
		return 0, false
	}
	defer o.mu.Unlock()
	f := frame{kind: kind, id: id, body: command.Encode(m)}
	o.buf = f.append(o.buf)
	o.ready.Notify()
	return f.cost(), true
}

// lockWithSpace waits for space, and then holds o.mu. It reports false, without the lock, if ctx ended first.
func (o *outbox) lockWithSpace(ctx context.Context) bool {
	for o.mu.Lock(); len(o.buf) > outboxLimit; o.mu.Lock() {
		if o.taken == nil {
			o.taken = make(chan struct{})
		}
		taken := o.taken
		o.mu.Unlock()
		select {
		case <-taken:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// push queues f without waiting. It reports false if the reader is so far behind that f was dropped.
func (o *outbox) push(f frame) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.buf) > outboxLimit+2*maxFrame {
		return false
	}
	o.buf = f.append(o.buf)
	o.ready.Notify()
	return true
}

// run writes to c until that fails, or until ctx has ended and what was queued by then is written.
func (o *outbox) run(ctx context.Context, c conn) {
	stalled := time.AfterFunc(writeTimeout, c.Cancel)
	stalled.Stop()

	var batch []byte
	for last := false; !last; {
		select {
		case <-o.ready:
			lag.Yield() // lets the senders that are runnable join the batch
		case <-ctx.Done():
			last = true
		}

		// The buffers are reused, so one burst would otherwise pin its memory for the life of the stream.
		if cap(batch) > 64<<10 {
			batch = nil
		}
		o.mu.Lock()
		batch, o.buf = o.buf, batch[:0]
		if o.taken != nil {
			close(o.taken)
			o.taken = nil
		}
		o.mu.Unlock()
		if len(batch) == 0 {
			continue
		}

		stalled.Reset(writeTimeout)
		err := c.WriteFrames(batch)
		stalled.Stop()
		if err != nil {
			c.Cancel()
			return
		}
	}
}
