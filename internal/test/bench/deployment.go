package main

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"slices"
	"syscall"
	"time"
)

// layout tells an application process where it is. Each list has an address for each member.
type layout struct {
	Peer     string
	Number   int
	Dir      string
	Peers    []string // for the traffic between members
	Clients  []string // for clients; a single server uses the first
	Failover bool     // the leader will be killed
	API      bool     // the member serves gRPC
	Remote   bool     // the process is a gRPC client of member Number
	Complete bool     // dragonboat has TLS, snapshots and sessions

	GoMemLimit string // GOMEMLIMIT of the process; "" inherits it
	Backups    bool   // clatter has a backup store
}

func newLayout(peer, dir string) (layout, error) {
	addresses, err := freeAddresses(2 * members)
	if err != nil {
		return layout{}, err
	}
	return layout{Peer: peer, Dir: dir, Peers: addresses[:members], Clients: addresses[members:]}, nil
}

// appProcess is the job's end of an [app].
type appProcess struct {
	*process
	number int
	rpc    *rpc.Client
}

// launchApp starts an application process, and does not wait until it serves.
func (ps *processes) launchApp(ctx context.Context, l layout) (*appProcess, error) {
	cmd, err := childCommand(ctx, roleApp, l)
	if err != nil {
		return nil, err
	}
	if l.GoMemLimit != "" {
		cmd.Env = append(cmd.Env, "GOMEMLIMIT="+l.GoMemLimit)
	}
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	near, far := os.NewFile(uintptr(pair[0]), "app"), os.NewFile(uintptr(pair[1]), "job")
	cmd.ExtraFiles = []*os.File{far}
	if err := errors.Join(ps.launch(cmd, l.Dir), far.Close()); err != nil {
		return nil, errors.Join(err, near.Close())
	}
	ps.cleanups = append(ps.cleanups, near.Close)
	return &appProcess{ps.all[len(ps.all)-1], l.Number, rpc.NewClient(near)}, nil
}

// ask calls a method of the process. The call may take so much longer than patience.
func ask[Reply, Argument any](ctx context.Context, a *appProcess, method string, arg Argument, extra time.Duration) (Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, extra+patience+5*time.Second) // the process has the better message
	defer cancel()
	var none Reply
	reply := new(Reply)
	select {
	case call := <-a.rpc.Go("app."+method, arg, reply, nil).Done:
		if call.Error != nil {
			return none, fmt.Errorf("%s in process %d: %w", method, a.number, call.Error)
		}
		return *reply, nil
	case <-ctx.Done():
		return none, fmt.Errorf("%s in process %d: %w", method, a.number, context.Cause(ctx))
	}
}

// askAll calls a method of all processes at once. arg returns the argument for the i-th.
func askAll[Reply, Argument any](ctx context.Context, apps []*appProcess, method string, arg func(i int) Argument, extra time.Duration) ([]Reply, error) {
	replies := make([]Reply, len(apps))
	err := parallel(len(apps), len(apps), func(i int) (err error) {
		replies[i], err = ask[Reply](ctx, apps[i], method, arg(i), extra)
		return err
	})
	return replies, err
}

func nothing(int) None { return None{} }

// deployment is a system with three application processes. They come after its servers, if it has any.
type deployment struct {
	processes
	layout  layout
	apps    []*appProcess // with the callers
	started time.Duration // from the start to the first write
}

// deploy starts the job's system, and does not wait until it serves. b.close stops it, also after an error.
func (b *bench) deploy(ctx context.Context, options layout) (*deployment, error) {
	dir, err := os.MkdirTemp(b.Dir, "cluster")
	if err != nil {
		return nil, err
	}
	d := new(deployment)
	if d.layout, err = newLayout(b.Peer, dir); err != nil {
		return nil, err
	}
	b.cluster, d.layout.Failover, d.layout.API = d, options.Failover, options.API
	d.layout.GoMemLimit, d.layout.Backups, d.layout.Complete = options.GoMemLimit, options.Backups, options.Complete
	if b.peer.serve != nil {
		if err := b.peer.serve(ctx, d.layout, &d.processes); err != nil {
			return nil, err
		}
	}
	d.apps, err = d.launchApps(ctx, d.layout)
	return d, err
}

func (ps *processes) launchApps(ctx context.Context, l layout) (apps []*appProcess, err error) {
	for l.Number = range members {
		a, err := ps.launchApp(ctx, l)
		if err != nil {
			return nil, err
		}
		apps = append(apps, a)
	}
	return apps, nil
}

// open is deploy, and returns when every process has written a key.
func (b *bench) open(ctx context.Context, options layout) (*deployment, error) {
	began := time.Now()
	d, err := b.deploy(ctx, options)
	if err != nil {
		return nil, err
	}
	writers := d.apps
	if b.peer.leaderOnly {
		if err := d.findLeader(ctx); err != nil {
			return nil, err
		}
		writers = d.apps[:1]
	}
	written, err := askAll[time.Time](ctx, writers, "Probe", nothing, 0)
	if err != nil {
		return nil, err
	}
	d.started = slices.MinFunc(written, time.Time.Compare).Sub(began)
	if _, err := askAll[None](ctx, d.apps, "Connect", nothing, 0); err != nil {
		return nil, err
	}
	time.Sleep(300 * time.Millisecond) // for the members to finish their start
	return d, d.findLeader(ctx)
}

// findLeader puts the leader's process first, so that a single caller is at the leader in every system.
func (d *deployment) findLeader(ctx context.Context) error {
	return retry(ctx, func(context.Context) error {
		leads, err := askAll[bool](ctx, d.apps, "Leads", nothing, 0)
		if err != nil {
			return err
		}
		i := slices.Index(leads, true)
		if i < 0 {
			return errors.New("no member leads")
		}
		d.apps[0], d.apps[i] = d.apps[i], d.apps[0]
		return nil
	})
}

// spread deals so many callers to the processes, and omits those that get none.
func spread(kind string, callers, processes int) []Share {
	shares := make([]Share, min(callers, processes))
	for caller := range callers {
		s := &shares[caller%len(shares)]
		s.Kind, s.Of, s.Callers = kind, callers, append(s.Callers, caller)
	}
	return shares
}

// runLoad measures callers in the given processes, all in the same window.
func (b *bench) runLoad(ctx context.Context, apps []*appProcess, kind string, callers int) (load, error) {
	if b.peer.leaderOnly {
		apps = apps[:1]
	}
	shares := spread(kind, callers, len(apps))
	apps = apps[:len(shares)]
	if _, err := askAll[None](ctx, apps, "Prepare", func(i int) Share { return shares[i] }, 0); err != nil {
		return load{}, err
	}
	return b.measureLoad(func(w Window) (Tally, error) {
		tallies, err := askAll[Tally](ctx, apps, "Run", func(i int) Window {
			return Window{Begin: w.Begin, End: w.End, Timed: true, Profile: b.profilePath(fmt.Sprint("-", i))}
		}, time.Until(w.End))
		return sum(tallies), err
	})
}
