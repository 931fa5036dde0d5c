package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/node/internal/attach"
	"github.com/clatter-go/clatter/node/internal/secretfile"
	"github.com/clatter-go/clatter/transport"
)

func init() {
	attach.Of = func(node any) *attach.Host {
		if n, ok := node.(*Node); ok && n != nil && n.wire != nil {
			return &n.host
		}
		return nil
	}
}

// offer fills in what packages api, site and doctor use of a node that has started.
func (n *Node) offer(cfg Config, env seam.Env) {
	h := &n.host
	h.Cluster, h.Transport, h.Hooks, h.Logger = n.cluster, n.wire, n.hooks, cfg.Logger
	h.Members, h.Access, h.Unchecked = n.members, n.access, n.unchecked
	h.Delays = n.engine
	h.Observer = n.departure.observer
	h.SessionTTL, h.LeastTTL, h.TaskLabels = cfg.SessionTTL, cfg.Pace.leastTTL(), placed(cfg, n.name)
	if h.PeerName = cfg.PeerName; h.PeerName == nil {
		h.PeerName = transport.DefaultPeerName
	}
	h.AllQueues = func(ctx context.Context, state any) error { return n.readAllQueues(ctx, state.(*State)) }
	h.Listen = func(ctx context.Context, w *attach.Network) (*transport.Transport, func() error, error) {
		c := &Config{
			Name: w.Name, Cluster: w.Cluster, Listen: w.Listen, Advertise: w.Advertise, Join: w.Join,
			Secret: w.Secret, SecretFile: w.SecretFile, TLS: w.TLS, PeerName: w.PeerName, Logger: w.Logger,
		}
		*c = c.withDefaults()
		w.Join = c.Join
		if err := errors.Join(c.check(), c.checkSecretKept(env.FS)); err != nil {
			return nil, nil, err
		}
		secrets, err := c.secrets()
		if err != nil {
			return nil, nil, err
		}
		t, err := c.openTransport(ctx, env, w.Name, w.Boot, secrets, nil, false)
		if err != nil {
			return nil, nil, err
		}
		stopReloading := secretfile.Watch(c.SecretFile, c.Logger, secrets, t.SetSecrets)
		return t, func() error {
			stopReloading()
			return t.Close()
		}, nil
	}
}

// openTransport opens the sockets of a checked configuration.
func (c *Config) openTransport(ctx context.Context, env seam.Env, name string, boot uint64, secrets [][]byte, gate transport.Gate, enforces bool) (*transport.Transport, error) {
	conn, tcp, err := c.listen(ctx, env)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", c.Listen, err)
	}
	advertise, err := c.advertised(ctx, conn)
	if err != nil {
		_ = conn.Close()
		if tcp.Listener != nil {
			_ = tcp.Listener.Close()
		}
		return nil, err
	}
	c.warnOfUnheardAdvertise(conn.LocalAddr(), advertise)
	return transport.New(transport.Config{ // which closes the sockets if it fails
		Conn: conn, NewConn: newConn(env, conn), TCP: tcp, Advertise: advertise, Name: name, Boot: boot, Cluster: c.Cluster,
		Secrets: secrets, TLS: c.TLS, PeerName: c.PeerName, Gate: gate, Enforces: enforces, Logger: c.Logger,
	})
}
