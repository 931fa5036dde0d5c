package api_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
)

const agentDirEnv = "API_BENCHMARK_AGENT_DIR"

// BenchmarkOneCallerAtEveryLimit reports by how much the resident memory of an agent grows at its peak
// while one caller uses its limits on sessions and calls and reads nothing, and checks that another caller keeps its lock.
// The agent is a process of its own. Without a memory limit, Go lets garbage double what is in use.
//
//	go test ./node/api -run '^$' -bench OneCallerAtEveryLimit -benchtime 1x
func BenchmarkOneCallerAtEveryLimit(b *testing.B) {
	if dir := os.Getenv(agentDirEnv); dir != "" {
		serveAgent(b, dir)
		return
	}
	b.Run("GOMEMLIMIT", func(b *testing.B) { require.LessOrEqual(b, growthAtEveryLimit(b, 208), 256) })
	b.Run("unlimited", func(b *testing.B) { growthAtEveryLimit(b, 1<<20) })
}

// growthAtEveryLimit gives the agent a memory limit of headroom MiB above its use at rest.
func growthAtEveryLimit(b *testing.B, headroom int) (growth int) {
	for b.Loop() {
		addr, pid, rest := startAgent(b)
		ctx, cancel := context.WithCancel(b.Context())
		var running sync.WaitGroup
		hog, other := newRemote(ctx, addr, "hog"), newRemote(ctx, addr, "other")
		value := base64.StdEncoding.EncodeToString(make([]byte, 1<<20))
		for i := range 100 { // a prefix of 20 MiB, and a full history
			other.must(b, "Put", fmt.Sprintf(`{"key":"large/%d","value":%q}`, i%20, value))
		}
		session := other.must(b, "OpenSession", "")["session"]
		hold := other.must(b, "Lock", fmt.Sprintf(`{"session":%q,"name":"kept"}`, session))["hold"]
		running.Go(func() {
			for ctx.Err() == nil {
				answer, reason := other.call("RenewSession", fmt.Sprintf(`{"session":%q}`, session))
				if ctx.Err() == nil && (reason != "" || answer["validForMs"] == 0.0) {
					b.Errorf("the other caller's renewal failed: %s %v", reason, answer)
				}
				pause(ctx, 2*time.Second)
			}
		})
		rest(headroom)
		before := memoryOf(b, pid, "VmRSS")
		require.NoError(b, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)) // resets the peak
		step := func(name string) { b.Logf("%s: %d MiB", name, memoryOf(b, pid, "VmHWM")-before) }

		hog.fillSessions(b)
		step("sessions, holds and queues")
		hog.leaveUnread(b, 256, "Watch", `{"prefix":"large/"}`)
		hog.leaveUnread(b, 768, "Watch", `{"prefix":"changing"}`)
		for range 8 {
			other.must(b, "Put", fmt.Sprintf(`{"key":"changing","value":%q}`, value))
		}
		step("and unread watches")
		hog.leaveUnread(b, 64, "Scan", `{"prefix":"large/"}`)
		hog.flood(b, &running, value)
		pause(ctx, 20*time.Second)
		step("and requests")

		other.must(b, "Put", fmt.Sprintf(`{"key":"guarded","guard":%q,"value":%q}`, hold, value))
		growth = memoryOf(b, pid, "VmHWM") - before
		cancel()
		running.Wait()
		b.ReportMetric(float64(growth), "MiB-growth")
	}
	return growth
}

// serveAgent prints its address, and serves until its input is closed. For a number on its input, it
// frees its garbage and sets its memory limit.
func serveAgent(b *testing.B, dir string) {
	n, err := node.Start(b.Context(), node.Config{Dir: dir, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	require.NoError(b, err)
	require.NoError(b, n.Ready(b.Context()))
	h, err := api.New(n, byHeader)
	require.NoError(b, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(b, err)
	fmt.Println("api", l.Addr())
	go func() {
		var headroom uint64
		for _, err := fmt.Scan(&headroom); err == nil; _, err = fmt.Scan(&headroom) {
			var stats runtime.MemStats
			debug.FreeOSMemory()
			runtime.ReadMemStats(&stats)
			debug.SetMemoryLimit(int64(stats.Sys - stats.HeapReleased + headroom<<20))
			fmt.Println("limit set")
		}
		_ = n.Close()
	}()
	require.NoError(b, h.Serve(l, nil))
}

func startAgent(b *testing.B) (addr string, pid int, rest func(headroom int)) {
	cmd := exec.Command(os.Args[0], "-test.run=^$", "-test.bench=OneCallerAtEveryLimit", "-test.benchtime=1x")
	cmd.Env = append(os.Environ(), agentDirEnv+"="+b.TempDir())
	in, err := cmd.StdinPipe()
	require.NoError(b, err)
	agent := proc.Start(b, cmd)
	for started := false; !started; {
		line, err := agent.Line()
		require.NoError(b, err)
		addr, started = strings.CutPrefix(line, "api ")
	}
	return addr, cmd.Process.Pid, func(headroom int) {
		_, err := fmt.Fprintln(in, headroom)
		require.NoError(b, err)
		_, err = agent.Line()
		require.NoError(b, err)
	}
}

// memoryOf returns a figure of /proc/PID/status in MiB.
func memoryOf(b *testing.B, pid int, name string) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	require.NoError(b, err)
	kib, err := strconv.Atoi(string(regexp.MustCompile(name + `:\s+(\d+)`).FindSubmatch(status)[1]))
	require.NoError(b, err)
	return kib >> 10
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// remote calls an agent over sockets.
type remote struct {
	ctx        context.Context
	addr, name string
	h1, h2     *http.Client
}

func newRemote(ctx context.Context, addr, name string) remote {
	h2 := &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	return remote{ctx, addr, name, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}}, &http.Client{Transport: h2}}
}

func (r remote) post(via *http.Client, method string, body []byte, header ...string) (answer map[string]any, reason string) {
	req, _ := http.NewRequestWithContext(r.ctx, http.MethodPost, "http://"+r.addr+api.Path+method, bytes.NewReader(body))
	req.Header.Set("Caller", r.name)
	req.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	res, err := via.Do(req)
	if err != nil {
		return nil, err.Error()
	}
	defer func() { _ = res.Body.Close() }()
	_ = json.NewDecoder(res.Body).Decode(&answer) // gRPC answers are not needed
	return answer, res.Header.Get("Clatter-Reason")
}

func (r remote) call(method, body string) (answer map[string]any, reason string) {
	return r.post(r.h2, method, []byte(body))
}

func (r remote) must(b *testing.B, method, body string) map[string]any {
	answer, reason := r.call(method, body)
	require.Empty(b, reason, "%s: %v", method, answer)
	return answer
}

// numbered makes numbered calls from many goroutines, which must all succeed.
func (r remote) numbered(b *testing.B, calls, goroutines int, method string, body func(i int) string) (answers []map[string]any) {
	var mu sync.Mutex
	var all sync.WaitGroup
	for g := range goroutines {
		all.Go(func() {
			for i := g; i < calls; i += goroutines {
				answer, reason := r.call(method, body(i))
				if reason != "" {
					b.Errorf("%s: %s %v", method, reason, answer)
					return
				}
				mu.Lock()
				answers = append(answers, answer)
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return answers
}

// fillSessions opens all sessions, and fills four of them with queues and holds. The manual states
// what each further one takes.
func (r remote) fillSessions(b *testing.B) {
	sessions := r.numbered(b, 1024, 64, "OpenSession", func(int) string { return `{"ttlMs":600000}` })
	session := func(i int) any { return sessions[i%4]["session"] }
	r.numbered(b, 4*64, 256, "ReserveTask", func(i int) string { return fmt.Sprintf(`{"session":%q,"queue":"q%d","waitMs":0}`, session(i), i) })
	r.numbered(b, 4*1024, 64, "Lock", func(i int) string {
		return fmt.Sprintf(`{"session":%q,"name":"l%d","requestId":"%036d"}`, session(i), i, i)
	})
	r.numbered(b, 1024, 64, "LookupService", func(i int) string { return fmt.Sprintf(`{"name":"s%d"}`, i) })
}

// leaveUnread makes calls on connections of their own, and never reads from those.
func (r remote) leaveUnread(b *testing.B, calls int, method, body string) {
	for range calls {
		conn, err := net.Dial("tcp", r.addr)
		require.NoError(b, err)
		context.AfterFunc(r.ctx, func() { _ = conn.Close() })
		require.NoError(b, conn.(*net.TCPConn).SetReadBuffer(4096))
		_, err = fmt.Fprintf(conn, "POST %s%s HTTP/1.1\r\nHost: localhost\r\nCaller: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
			api.Path, method, r.name, len(body), body)
		require.NoError(b, err)
	}
}

// flood keeps 192 ordinary and 256 urgent requests of the most expensive kinds in flight.
func (r remote) flood(b *testing.B, running *sync.WaitGroup, value string) {
	zeros := strings.Repeat("0,", 2_000_000) + "0"
	list := &structpb.ListValue{}
	for range 250_000 {
		list.Values = append(list.Values, structpb.NewNumberValue(0))
	}
	message, err := proto.Marshal(&pb.SubmitTaskRequest{Queue: "q", Priority: -1, Body: &pb.SubmitTaskRequest_Payload{Payload: structpb.NewListValue(list)}})
	require.NoError(b, err)
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, _ = z.Write(message)
	require.NoError(b, z.Close())
	framed := append(binary.BigEndian.AppendUint32([]byte{1}, uint32(zipped.Len())), zipped.Bytes()...)

	repeat := func(callers int, via *http.Client, method string, body []byte, header ...string) {
		for range callers {
			running.Go(func() {
				for r.ctx.Err() == nil {
					r.post(via, method, body, header...)
					pause(r.ctx, 100*time.Millisecond)
				}
			})
		}
	}
	for _, via := range []*http.Client{r.h1, r.h2} {
		repeat(24, via, "Put", fmt.Appendf(nil, `{"key":"changing","value":%q}`, value))
		repeat(24, via, "SubmitTask", fmt.Appendf(nil, `{"queue":"q","payload":[%s]}`, zeros))
		repeat(24, via, "Txn", fmt.Appendf(nil, `{"writes":[%s{}]}`, strings.Repeat("{},", 1_300_000)))
		repeat(128, via, "FinishTask", fmt.Appendf(nil, `{"reservation":"a/b/1","result":[%s]}`, zeros))
	}
	repeat(48, r.h2, "SubmitTask", framed, "Content-Type", "application/grpc", "Grpc-Encoding", "gzip")
}
