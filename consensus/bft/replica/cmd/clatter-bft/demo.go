package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/engine"
	"github.com/clatter-go/clatter/consensus/lock"
)

const (
	demoLock  = "printer"
	demoTurns = 10 // for each member
)

func demoCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "demo",
		Short: "Start four replicas, make one of them lie, and show that a lock holds",
		Args:  operands(),
		RunE: action(func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), 2*time.Minute)
			defer cancel()
			d := &demo{cmd: cmd}
			defer d.close()
			if err := d.start(ctx); err != nil {
				return err
			}
			return d.show(ctx)
		}),
	}
}

// demo is a cluster in this process, on free loopback ports and in a temporary directory.
type demo struct {
	cmd        *cobra.Command
	charter    bft.Charter
	replicas   []*engine.Engine
	alice, bob *bft.Client
	cleanups   []func() error
}

func (d *demo) close() {
	for _, cleanup := range slices.Backward(d.cleanups) {
		_ = cleanup() // nothing of it is kept
	}
}

func (d *demo) start(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "clatter-bft-demo-")
	if err != nil {
		return err
	}
	d.cleanups = append(d.cleanups, func() error { return os.RemoveAll(dir) })

	var listeners []net.Listener
	var addrs []string
	// Each of the four replicas listens once for clients and once for its peers.
	for range 8 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		d.cleanups = append(d.cleanups, l.Close)
		listeners, addrs = append(listeners, l), append(addrs, l.Addr().String())
	}

	var keys map[string]ed25519.PrivateKey
	if d.charter, keys, err = trialCharter("demo", addrs, []string{"alice", "bob"}); err != nil {
		return err
	}

	quiet := slog.New(slog.DiscardHandler)
	for i, r := range d.charter.Replicas {
		e, err := engine.Start(ctx, engine.Config{Charter: d.charter, Key: keys[r.Name], Dir: filepath.Join(dir, r.Name), New: true,
			Listener: listeners[2*i], PeerListener: listeners[2*i+1], Log: quiet})
		if err != nil {
			return err
		}
		d.replicas, d.cleanups = append(d.replicas, e), append(d.cleanups, e.Close)
	}

	for name, client := range map[string]**bft.Client{"alice": &d.alice, "bob": &d.bob} {
		if *client, err = bft.Dial(ctx, d.charter, keys[name], bft.WithLogger(quiet), bft.WithSessionTTL(time.Minute)); err != nil {
			return err
		}
		d.cleanups = append(d.cleanups, (*client).Close)
	}

	printf(d.cmd, "Four replicas run on this machine. They tolerate one that lies.\n")
	return nil
}

func (d *demo) show(ctx context.Context) error {
	hold, err := d.alice.Mutex(demoLock).Lock(ctx)
	if err != nil {
		return err
	}
	printf(d.cmd, "alice holds the lock %q with token %d.\n", demoLock, hold.Token())

	d.replicas[3].Lie(server.Faults{FalseAnswers: true, EarlyVotes: true})
	printf(d.cmd, "r4 now lies: it tells everyone that they have the lock, and votes to run the clock fast.\n")

	// The liar may be behind the others, so bob asks until its answer is among those compared.
	for len(d.bob.Suspects()) == 0 {
		if _, err := d.bob.Mutex(demoLock).TryLock(ctx); err == nil {
			return errors.New("bob got the lock while alice holds it")
		} else if !errors.Is(err, lock.ErrLocked) {
			return err
		}
	}
	printf(d.cmd, "bob asks for the lock and is refused. He has a false, signed answer from %s.\n", strings.Join(d.bob.Suspects(), " and "))

	certificate, err := d.alice.Certify(ctx, hold)
	if err != nil {
		return err
	}
	grant, err := d.charter.Verify(certificate)
	if err != nil {
		return err
	}
	printf(d.cmd, "The printer verifies offline that %s was granted token %d.\n", grant.Holder.Name, grant.Token)
	if err := hold.Unlock(ctx); err != nil {
		return err
	}
	last, err := d.compete(ctx, hold.Token())
	if err != nil {
		return err
	}
	printf(d.cmd, "alice and bob compete for it %d times: tokens %d to %d, never two holders at once.\nThe lock held.\n", 2*demoTurns, hold.Token()+1, last)
	return nil
}

// compete checks that holds do not overlap and that each token follows the one before.
func (d *demo) compete(ctx context.Context, previous lock.Token) (lock.Token, error) {
	var holders atomic.Int32
	var last atomic.Uint64
	last.Store(uint64(previous))
	use := func(_ context.Context, h *lock.Hold) error {
		defer holders.Add(-1)
		if holders.Add(1) > 1 {
			return errors.New("two members hold the lock at once")
		}
		if before := last.Swap(uint64(h.Token())); uint64(h.Token()) != before+1 {
			return fmt.Errorf("token %d follows token %d", h.Token(), before)
		}
		time.Sleep(10 * time.Millisecond)
		return nil
	}
	var errs [2]error
	var wg sync.WaitGroup
	for i, client := range []*bft.Client{d.alice, d.bob} {
		wg.Go(func() {
			for turn := 0; turn < demoTurns && errs[i] == nil; turn++ {
				errs[i] = client.Mutex(demoLock).Do(ctx, use)
			}
		})
	}
	wg.Wait()
	return lock.Token(last.Load()), errors.Join(errs[:]...)
}
