package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

// mailRig is a node with the queue "mail", whose tasks the test ends one by one.
type mailRig struct {
	*platform
	pod   *pod
	queue *workqueue.Queue[string]
}

func newMailRig(p *platform) *mailRig {
	return mailRigOn(p, p.ready(p.deploy(1, node.Config{Dir: "/data"})...)[0])
}

func mailRigOn(p *platform, at *pod) *mailRig {
	q, err := workqueue.Open[string](at.Node, "mail", workqueue.Config{})
	require.NoError(p, err)
	return &mailRig{p, at, q}
}

func (m *mailRig) submit(payload string, opts ...workqueue.TaskOption) string {
	m.Helper()
	id, err := m.queue.Submit(m.Context(), payload, opts...)
	require.NoError(m, err)
	return string(id)
}

// finish ends the attempt of the next ready task with an error, or with success for nil.
func (m *mailRig) finish(outcome error) {
	m.Helper()
	r, err := m.queue.Reserve(m.within(time.Minute), time.Minute)
	require.NoError(m, err)
	if outcome == nil {
		require.NoError(m, r.Ack(m.Context()))
	} else {
		require.NoError(m, r.Nack(m.Context(), outcome))
	}
}

// attempt submits a task, and ends its first attempt.
func (m *mailRig) attempt(payload string, outcome error, opts ...workqueue.TaskOption) string {
	m.Helper()
	id := m.submit(payload, opts...)
	m.finish(outcome)
	return id
}

func dies(text string) error    { return workqueue.Dead(errors.New(text)) }
func retries(text string) error { return workqueue.RetryAfter(time.Hour, errors.New(text)) }

// kept returns the IDs of the tasks in these states, without the command.
func (m *mailRig) kept(states ...string) (ids []string) {
	m.Helper()
	for t, err := range m.queue.List(m.Context(), workqueue.Filter{States: states}) {
		require.NoError(m, err)
		ids = append(ids, string(t.ID))
	}
	return ids
}

// runOn runs a command line as it is given, without --yes, and returns its exit code.
func (m *mailRig) runOn(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer, args ...string) int {
	listen := func(string) (net.PacketConn, error) { return m.network.Listen("127.0.0.1:0") }
	a := &app{stdin: stdin, stdout: stdout, stderr: stderr}
	args = append([]string{"--secret", testSecret, "--addr", m.pod.cfg.Listen}, args...)
	return a.run(seam.With(ctx, seam.Env{Listen: listen}), args)
}

// exits runs a command that must exit with code.
func (m *mailRig) exits(code int, args ...string) result {
	m.Helper()
	var stdout, stderr strings.Builder
	got := m.runOn(m.Context(), strings.NewReader(""), &stdout, &stderr, args...)
	require.Equal(m, code, got, "%q\n%s%s", args, &stdout, &stderr)
	return result{stdout.String(), stderr.String(), got}
}

// listed returns the IDs that "tasks list mail" prints with these flags.
func (m *mailRig) listed(flags ...string) (ids []string) {
	m.Helper()
	var page inspect.Page
	out := m.exits(exitOK, append([]string{"tasks", "list", "mail", "-o=json"}, flags...)...).stdout
	require.NoError(m, json.Unmarshal([]byte(out), &page))
	for _, t := range page.Tasks {
		ids = append(ids, t.ID)
	}
	return ids
}

// background starts a command. The function that it returns presses Ctrl-C and waits.
func (m *mailRig) background(args ...string) (interrupt func() result) {
	var stdout, stderr logtest.Buffer
	ctx, cancel := context.WithCancelCause(m.Context())
	code := make(chan int, 1)
	go func() { code <- m.runOn(ctx, strings.NewReader(""), &stdout, &stderr, args...) }()
	time.Sleep(time.Second)

	return func() result {
		time.Sleep(time.Second)
		cancel(&interruptedError{os.Interrupt})
		got := <-code
		return result{stdout.String(), stderr.String(), got}
	}
}
