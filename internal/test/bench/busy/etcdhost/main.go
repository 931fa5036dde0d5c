// Etcdhost is the host program of the busy benchmark with an embedded etcd member, which keeps its
// default timers. It is a program of its own so that clatter's processes do not carry etcd.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"

	"github.com/clatter-go/clatter/internal/test/bench/busy/host"
	"github.com/clatter-go/clatter/internal/test/bench/child"
)

const leaseSeconds = 10 // as clatter's default

func main() {
	err := errors.New("pass this program to the -host flag of busy")
	if child.Is() {
		err = host.Run(start)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "etcdhost:", err)
		os.Exit(2)
	}
}

type member struct {
	name   string
	server *etcdserver.EtcdServer
	client *clientv3.Client // calls the server directly
}

func start(_ context.Context, o host.Order, _ *slog.Logger) (host.System, error) {
	if o.NonVoters > 0 || o.WAN {
		return nil, errors.New("-nonvoters and -wan apply only to clatter")
	}
	address := func(offset int) url.URL {
		return url.URL{Scheme: "http", Host: fmt.Sprint("127.0.0.1:", o.Port+offset)}
	}
	cfg := embed.NewConfig()
	cfg.Name = host.Name(o.Number)
	cfg.Dir = filepath.Join(o.Dir, cfg.Name)
	cfg.ListenPeerUrls, cfg.ListenClientUrls = []url.URL{address(o.Number)}, []url.URL{address(o.Voters + o.Number)}
	cfg.AdvertisePeerUrls, cfg.AdvertiseClientUrls = cfg.ListenPeerUrls, cfg.ListenClientUrls
	var all []string
	for i := range o.Voters {
		all = append(all, host.Name(i)+"=http://"+address(i).Host)
	}
	cfg.InitialCluster = strings.Join(all, ",")
	if !o.Verbose {
		cfg.LogLevel, cfg.LogOutputs = "error", []string{cfg.Dir + ".log"}
	}
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		return nil, err
	}
	<-e.Server.ReadyNotify()
	return member{cfg.Name, e.Server, v3client.New(e.Server)}, nil
}

func (m member) Holds() []host.Hold {
	return []host.Hold{
		m.hold("lock", func(ctx context.Context, s *concurrency.Session) error {
			return concurrency.NewMutex(s, "lock-"+m.name).Lock(ctx)
		}),
		m.hold("leadership", func(ctx context.Context, s *concurrency.Session) error {
			return concurrency.NewElection(s, "election-"+m.name).Campaign(ctx, m.name)
		}),
	}
}

// hold counts as lost when its session ends, which is how etcd tells a holder.
func (m member) hold(name string, acquire func(context.Context, *concurrency.Session) error) host.Hold {
	return host.Hold{Name: name, Do: func(ctx context.Context, held func(context.Context) error) error {
		s, err := concurrency.NewSession(m.client, concurrency.WithTTL(leaseSeconds), concurrency.WithContext(ctx))
		if err != nil {
			return err
		}
		if err = acquire(s.Ctx(), s); err == nil {
			err = held(s.Ctx())
		}
		return errors.Join(err, s.Close())
	}}
}

func (m member) Put(ctx context.Context) error {
	_, err := m.client.Put(ctx, "busy/"+m.name, "x")
	return err
}

func (m member) Leader(context.Context) (name string, term uint64, err error) {
	if leader := m.server.Cluster().Member(m.server.Leader()); leader != nil {
		name = leader.Name
	}
	return name, m.server.Term(), nil
}

func (m member) Transfer(ctx context.Context, to string) error {
	for _, other := range m.server.Cluster().Members() {
		if other.Name == to {
			return m.server.MoveLeader(ctx, uint64(m.server.MemberID()), uint64(other.ID))
		}
	}
	return fmt.Errorf("no member is named %q", to)
}
