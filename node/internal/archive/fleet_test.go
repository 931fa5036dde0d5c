package archive_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/transport/memnet"
)

// memStore is a store in memory, with faults.
type memStore struct {
	mu      sync.Mutex
	objects map[string][]byte
	delay   time.Duration // of every call, whatever its context says
	err     error
	corrupt bool // backups lose their last byte
}

func (s *memStore) with(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
}

func (s *memStore) call(fn func()) (err error) {
	var delay time.Duration
	s.with(func() { delay, err = s.delay, s.err })
	if time.Sleep(delay); err == nil {
		s.with(fn)
	}
	return err
}

func (s *memStore) Put(_ context.Context, name string, r io.Reader, _ int64) error {
	data, err := io.ReadAll(r)
	return errors.Join(err, s.call(func() {
		if s.objects[name] = data; s.corrupt && strings.HasSuffix(name, ".backup") {
			s.objects[name] = data[:len(data)-1]
		}
	}))
}

func (s *memStore) Get(_ context.Context, name string) (io.ReadCloser, error) {
	var data []byte
	err := s.call(func() { data = s.objects[name] })
	if err == nil && data == nil {
		err = fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(data)), err
}

func (s *memStore) List(_ context.Context, folder string) (all []backup.Object, err error) {
	err = s.call(func() {
		for name, data := range s.objects {
			if strings.HasPrefix(name, folder+"/") {
				all = append(all, backup.Object{Name: name, Size: int64(len(data))})
			}
		}
	})
	return all, err
}

func (s *memStore) Delete(_ context.Context, name string) error {
	return s.call(func() { delete(s.objects, name) })
}

// backups returns their names, the newest first.
func (s *memStore) backups() (names []string) {
	s.with(func() { names = slices.Sorted(maps.Keys(s.objects)) })
	slices.Reverse(names)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".backup") })
}

// fleet starts nodes without directories. Each has a name and an address that no other has had.
type fleet struct {
	*testing.T
	cfg     node.Config
	store   *memStore
	log     *logtest.Buffer
	network *memnet.Net
	started []*node.Node
}

const interval = 10 * time.Second

func inBubble(t *testing.T, test func(f *fleet)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))) // incarnations follow the clock only from 2026
		f := &fleet{T: t, store: &memStore{objects: map[string][]byte{}}, log: &logtest.Buffer{}, network: memnet.New(1)}
		f.network.SetAll(memnet.Rule{Delay: time.Millisecond})
		f.cfg = node.Config{
			Secret: "the secret of this fleet", Logger: slog.New(slog.NewTextHandler(f.log, nil)),
			Backups: node.BackupConfig{Store: f.store, Interval: interval},
		}
		defer func() {
			f.crash(f.started...)
			time.Sleep(2 * time.Hour) // for timers, and calls of a store that hangs
			if t.Failed() {
				t.Log(f.log.String())
			}
		}()
		test(f)
	})
}

func (f *fleet) startNode(cfg node.Config) *node.Node {
	env := seam.Env{FS: vfs.NewMem(), Listen: func(addr string) (net.PacketConn, error) { return f.network.Listen(addr) }}
	n, err := node.Start(seam.With(f.Context(), env), cfg)
	require.NoError(f, err)
	f.started = append(f.started, n)
	return n
}

// launch starts the nodes of a new cluster, and does not wait for it.
func (f *fleet) launch(size int) (nodes []*node.Node) {
	cfg := f.cfg
	for i := range size {
		cfg.Join = append(cfg.Join, fmt.Sprintf("127.0.0.%d:7946", len(f.started)+i+1))
	}
	for _, addr := range cfg.Join {
		cfg.Name, cfg.Listen, cfg.Expect = fmt.Sprint("n", len(f.started)), addr, size
		nodes = append(nodes, f.startNode(cfg))
	}
	return nodes
}

func (f *fleet) ready(nodes ...*node.Node) []*node.Node {
	f.Helper()
	for _, n := range nodes {
		require.NoError(f, n.Ready(f.within(time.Minute)))
	}
	return nodes
}

func (f *fleet) single() *node.Node {
	f.Helper()
	return f.ready(f.launch(1)...)[0]
}

// refused checks that a new cluster does not serve, and says why.
func (f *fleet) refused(why string) {
	f.Helper()
	n := f.launch(1)[0]
	require.ErrorContains(f, n.Ready(f.within(19*time.Second)), why)
	require.Contains(f, f.log.String(), why)
	require.Contains(f, f.status(n).Err, why)
	f.leave(n)
}

func (f *fleet) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(f.Context(), d)
	f.Cleanup(cancel)
	return ctx
}

func (f *fleet) leave(nodes ...*node.Node) {
	f.Helper()
	var wg sync.WaitGroup
	errs := make([]error, len(nodes))
	for i, n := range nodes {
		wg.Go(func() { errs[i] = n.Leave(f.within(25 * time.Second)) })
	}
	wg.Wait()
	require.NoError(f, errors.Join(errs...))
}

func (f *fleet) crash(nodes ...*node.Node) {
	for _, n := range nodes {
		require.NoError(f, n.Close())
	}
}

func (f *fleet) put(n *node.Node, value string) {
	f.Helper()
	_, err := n.KV("").Put(f.within(time.Minute), "k", []byte(value))
	require.NoError(f, err)
}

func (f *fleet) get(n *node.Node) string {
	f.Helper()
	e, err := n.KV("").Get(f.within(time.Minute), "k")
	if !errors.Is(err, kv.ErrNotFound) {
		require.NoError(f, err)
	}
	return string(e.Value)
}

func (f *fleet) status(n *node.Node) *node.BackupStatus {
	report, _ := n.Admin().Report(f.Context()) // it has the status also without a quorum
	return report.Backups
}

// fence remembers the highest numbers that it has seen, as a system outside the cluster would.
type fence struct{ token, id, session uint64 }

func (last *fence) check(f *fleet, n *node.Node) {
	f.Helper()
	ctx := f.within(time.Minute)
	h, err := n.Mutex("m").Lock(ctx)
	require.NoError(f, err)
	require.NoError(f, h.Unlock(ctx))
	id, err := n.Counter("ids").Next(ctx)
	require.NoError(f, err)
	s, err := n.Session(ctx, time.Minute)
	require.NoError(f, err)
	require.NoError(f, s.Close(ctx))
	now := fence{uint64(h.Token()), uint64(id), uint64(s.ID())}
	require.True(f, now.token > last.token && now.id > last.id && now.session > last.session, "%+v after %+v", now, *last)
	*last = now
}
