package api_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
	"github.com/clatter-go/clatter/node/nodetest"
)

// seriesValue returns the value of the API's metric with a kind.
func seriesValue(t *testing.T, n *node.Node, name, kind string) int {
	page := httptest.NewRecorder()
	n.Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	found := regexp.MustCompile(`clatter_api_` + name + `{.*kind="` + kind + `".*} (\S+)`).FindStringSubmatch(page.Body.String())
	require.NotNil(t, found, name)
	value, err := strconv.ParseFloat(found[1], 64)
	require.NoError(t, err)
	return int(value)
}

func gzipped(b []byte) []byte {
	var out bytes.Buffer
	z, _ := gzip.NewWriterLevel(&out, gzip.BestSpeed)
	_, _ = z.Write(b)
	_ = z.Close()
	return out.Bytes()
}

// withHeader returns a client that sets pairs of names and values.
func (c client) withHeader(pairs ...string) client {
	c.edit = func(r *http.Request) {
		for i := 0; i < len(pairs); i += 2 {
			r.Header.Set(pairs[i], pairs[i+1])
		}
	}
	return c
}

// grpc sends a compressed message, and returns the status and its text.
func (c client) grpc(method string, m proto.Message) string {
	message, err := proto.Marshal(m)
	require.NoError(c.t, err)
	message = gzipped(message)
	body := append(binary.BigEndian.AppendUint32([]byte{1}, uint32(len(message))), message...)
	res := c.withHeader("Content-Type", "application/grpc", "Grpc-Encoding", "gzip").send(c.t.Context(), method, string(body)).Result()
	return res.Header.Get("Grpc-Status") + res.Trailer.Get("Grpc-Status") + " " + res.Header.Get("Grpc-Message") + res.Trailer.Get("Grpc-Message")
}

// The test is not parallel, because it reads the allocations of the whole process.
func TestARefusedJSONPayloadIsNotDecoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c := alone(t, api.Config{})
		list := strings.Repeat("0,", 600_000)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		c.fails("invalid", "SubmitTask", `{"queue":"q","payload":[%s0]}`, list)
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(40*len(list)))
	})
}

func TestElementsAreCountedBeforeTheyAreDecoded(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		const counted = "elements, and at most"
		many := strings.Repeat("{},", 9000) + "{}"
		require.Contains(t, c.fails("invalid", "Txn", `{"writes":[%s]}`, many).Body.String(), counted)
		require.Contains(t, c.fails("invalid", "WatchService", `{"tags":[%s]}`, many).Body.String(), counted)
		zipped := c.withHeader("Content-Encoding", "gzip")
		require.Contains(t, zipped.fails("invalid", "Txn", "%s", gzipped([]byte(`{"checks":[`+many+`]}`))).Body.String(), counted)
		require.Contains(t, c.grpc("Txn", &pb.TxnRequest{Guards: make([]string, 9000)}), counted)
		list := func(n int) *pb.SubmitTaskRequest {
			values, zero := make([]*structpb.Value, n), structpb.NewBoolValue(false)
			for i := range values {
				values[i] = zero
			}
			return &pb.SubmitTaskRequest{Queue: "q", Body: &pb.SubmitTaskRequest_Payload{Payload: structpb.NewListValue(&structpb.ListValue{Values: values})}}
		}
		require.Contains(t, c.grpc("SubmitTask", list(270_000)), counted)
		require.Equal(t, "0 ", c.grpc("SubmitTask", list(10_000)))

		var writes, checks []string
		for i := range 128 {
			writes = append(writes, fmt.Sprintf(`{"key":"%d","value":"","delete":false,"ttlMs":1}`, i))
			checks = append(checks, fmt.Sprintf(`{"key":"%d","revision":0}`, i))
		}
		zipped.ok("Txn", "%s", gzipped(fmt.Appendf(nil, `{"writes":[%s],"checks":[%s]}`, strings.Join(writes, ","), strings.Join(checks, ","))))
		require.Equal(t, http.StatusTooManyRequests, zipped.send(t.Context(), "Put", string(gzipped(make([]byte, 4<<20+1)))).Code)
	})
}

// endlessBody is a request of white space that stalls after limit bytes, until the test ends.
type endlessBody struct {
	ctx   context.Context
	limit int64
	read  *atomic.Int64
}

func (b *endlessBody) Read(p []byte) (int, error) {
	if b.limit == 0 {
		<-b.ctx.Done()
		return 0, io.ErrUnexpectedEOF
	}
	n := min(int64(len(p)), b.limit)
	b.limit -= n
	b.read.Add(n)
	return copy(p, bytes.Repeat([]byte{' '}, int(n))), nil
}

// stalling returns a client whose requests announce 3 MiB, and stall after sending limit bytes.
func (c client) stalling(read *atomic.Int64, limit int64) client {
	c.edit = func(r *http.Request) {
		r.Body, r.ContentLength = io.NopCloser(&endlessBody{r.Context(), limit, read}), 3<<20
		r.Header.Set("Content-Length", strconv.Itoa(3<<20))
	}
	return c
}

func TestACallerWithoutARoleIsRefusedBeforeItsRequestIsRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) {
			cfg.Authorize = node.Policy{{Nodes: []string{cfg.Name}, Vote: true}, {Nodes: []string{"alice"}, Write: []string{"k"}}}
		})).Node(0)
		alice := mount(t, n, byHeader)
		var read atomic.Int64
		for _, method := range []string{"SubmitTask", "FinishTask", "Watch"} {
			require.Contains(t, alice.as("nobody").stalling(&read, 3<<20).fails("denied", method, "").Body.String(), "no role")
		}
		require.Zero(t, read.Load())
		alice.ok("Put", `{"key":"k","value":%q}`, strings.Repeat("A", 100_000))
	})
}

func TestBytesInFlightAreBoundedAndRenewalsGoOn(t *testing.T) {
	onOneNode(t, byHeader, func(t *testing.T, n *node.Node, c client) {
		var read atomic.Int64
		stall := func(name string) {
			for range 5 {
				go c.as(name).stalling(&read, 1).send(t.Context(), "Put", "")
			}
			synctest.Wait()
		}
		large := strings.Repeat("A", 100_000)
		own, others := c.session(), c.as("bob").session()
		stall("alice")
		require.EqualValues(t, 2, read.Load(), "requests of 3 MiB that are being read")
		c.as("bob").ok("Put", `{"key":"k","value":%q}`, large)
		for i := range 6 {
			stall(strconv.Itoa(i))
		}
		require.EqualValues(t, 10, read.Load())
		require.InDelta(t, 30<<20, seriesValue(t, n, "bytes", "requests"), 1<<20)

		c.ok("RenewSession", `{"session":%q}`, own)
		c.as("bob").ok("RenewSession", `{"session":%q}`, others)
		c.ok("Put", `{"key":"small"}`)
		require.Contains(t, c.as("bob").fails("caller-limit", "Put", `{"key":"k","value":%q}`, large).Body.String(), "all callers")
		require.Positive(t, seriesValue(t, n, "problems_total", "limit"))
	})
}

func TestManyLargeCallsWaitForMemoryAndSucceed(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		var all sync.WaitGroup
		var succeeded atomic.Int64
		for _, call := range [][2]string{{"Put", fmt.Sprintf(`{"key":"k","value":%q}`, strings.Repeat("A", 600_000))}, {"Get", `{"key":"k"}`}} {
			for range 20 {
				all.Go(func() {
					if c.send(t.Context(), call[0], call[1]).Code == http.StatusOK {
						succeeded.Add(1)
					}
				})
			}
			all.Wait()
		}
		require.EqualValues(t, 40, succeeded.Load())
		require.Zero(t, seriesValue(t, n, "bytes", "requests")+seriesValue(t, n, "bytes", "answers"))
	})
}

// slowReader is a caller that reads only after reading is closed. It observes write deadlines.
type slowReader struct {
	header   http.Header
	reading  chan struct{}
	ended    chan struct{}
	blocked  atomic.Bool
	deadline time.Time

	mu   sync.Mutex
	body bytes.Buffer
}

func (s *slowReader) Header() http.Header { return s.header }
func (s *slowReader) WriteHeader(int)     {}
func (s *slowReader) Flush()              {}

func (s *slowReader) SetWriteDeadline(t time.Time) error {
	s.deadline = t
	return nil
}

func (s *slowReader) Write(b []byte) (int, error) {
	if len(b) > 200 { // what is smaller fits the socket's buffer
		s.blocked.Store(true)
		defer s.blocked.Store(false)
		select {
		case <-s.reading:
		case <-time.After(time.Until(s.deadline)):
			return 0, os.ErrDeadlineExceeded
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.body.Write(b)
}

// keys returns the keys of the lines so far.
func (s *slowReader) keys() (keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for line := range bytes.Lines(s.body.Bytes()) {
		if _, rest, found := bytes.Cut(line, []byte(`"key":"`)); found {
			keys = append(keys, string(rest[:bytes.IndexByte(rest, '"')]))
		}
	}
	return keys
}

func (c client) unread(calls int, method, body string, reading chan struct{}) (all []*slowReader) {
	for range calls {
		s := &slowReader{header: http.Header{}, reading: reading, ended: make(chan struct{})}
		req := httptest.NewRequestWithContext(c.t.Context(), http.MethodPost, "http://localhost"+api.Path+method, strings.NewReader(body))
		req.RemoteAddr = "127.0.0.1:1"
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Caller", c.name)
		go func() {
			defer close(s.ended)
			c.h.ServeHTTP(s, req)
		}()
		all = append(all, s)
	}
	time.Sleep(time.Second)
	return all
}

func countBlocked(all []*slowReader) (n int) {
	for _, s := range all {
		if s.blocked.Load() {
			n++
		}
	}
	return n
}

func putLarge(t *testing.T, n *node.Node, count, size int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprintf("k%d", i))
		_, err := n.KV("").Put(t.Context(), keys[i], make([]byte, size))
		require.NoError(t, err)
	}
	time.Sleep(time.Second)
	return keys
}

func TestUnreadWatchesHoldLittleAndMissNothing(t *testing.T) {
	testsize.LargeRaced(t)
	onOneNode(t, byHeader, func(t *testing.T, n *node.Node, c client) {
		reading := make(chan struct{})
		following := c.unread(12, "Watch", `{"prefix":"k"}`, reading)
		keys := putLarge(t, n, 4, 450_000)
		require.Equal(t, 9, countBlocked(following), "changes of 450 kB in 4 MiB")
		starting := c.unread(6, "Watch", `{"prefix":"k"}`, reading)
		require.Equal(t, 4, countBlocked(starting), "prefixes of 1.8 MB in 8 MiB")
		require.Equal(t, 9, countBlocked(c.unread(12, "Get", `{"key":"k0"}`, reading)))
		require.Equal(t, 1, countBlocked(c.as("bob").unread(1, "Watch", `{"prefix":"k"}`, reading)))

		close(reading)
		time.Sleep(time.Second)
		for _, s := range append(following, starting...) {
			require.Equal(t, keys, s.keys())
		}
		require.Zero(t, seriesValue(t, n, "bytes", "changes")+seriesValue(t, n, "bytes", "snapshots"))
	})
}

func TestACallerThatDoesNotReadIsCutOff(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		c.ok("Put", `{"key":"k","value":%q}`, base64.StdEncoding.EncodeToString(make([]byte, 20_000)))
		watch, get := c.unread(1, "Watch", `{"prefix":"k"}`, nil)[0], c.unread(1, "Get", `{"key":"k"}`, nil)[0]
		require.Equal(t, 2, countBlocked([]*slowReader{watch, get}))
		<-watch.ended
		<-get.ended
		require.Equal(t, "no", watch.header.Get("X-Accel-Buffering"))
		require.Zero(t, seriesValue(t, n, "open", "streams")+seriesValue(t, n, "bytes", "snapshots")+seriesValue(t, n, "bytes", "answers"))
	})
}
