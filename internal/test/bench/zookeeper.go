package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

func serveZooKeeper(ctx context.Context, l layout, ps *processes) error {
	// There are spare ones, because the layout's addresses are not bound yet and may recur.
	elections, err := freeAddresses(3 * members)
	if err != nil {
		return err
	}
	elections = slices.DeleteFunc(elections, func(a string) bool { return slices.Contains(l.Peers, a) || slices.Contains(l.Clients, a) })
	port := func(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
	common := "tickTime=2000\ninitLimit=10\nsyncLimit=5\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\nadmin.enableServer=false\n"
	for i := range members {
		common += fmt.Sprintf("server.%d=%s:%s\n", i+1, l.Peers[i], port(elections[i]))
	}
	for i, address := range l.Clients {
		own := filepath.Join(l.Dir, memberName(i))
		cmd := command(ctx, java.path, "-Xmx1000m", "-Dzookeeper.jmx.log4j.disable=true", "-cp", zooKeeperJar.path,
			"org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg")
		err := errors.Join(os.Mkdir(own, 0o700),
			os.WriteFile(filepath.Join(own, "myid"), fmt.Append(nil, i+1), 0o600),
			os.WriteFile(filepath.Join(own, "zoo.cfg"), fmt.Appendf(nil, "%sdataDir=%s\nclientPort=%s\n", common, own, port(address)), 0o600))
		if err == nil {
			err = ps.launch(cmd, own)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// zooKeeperMode returns "leader" or "follower" for a server that serves, and otherwise "".
func zooKeeperMode(address string) string {
	conn, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close() }()
	// After any error the answer lacks a mode.
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	_, _ = io.WriteString(conn, "srvr")
	answer, _ := io.ReadAll(conn)
	_, after, _ := strings.Cut(string(answer), "Mode: ")
	mode, _, _ := strings.Cut(after, "\n")
	return mode
}

// connectZooKeeper dials only a server that serves, because the client sleeps for a second after a failure.
func connectZooKeeper(ctx context.Context, address string) (*zk.Conn, error) {
	if zooKeeperMode(address) == "" {
		return nil, errors.New("the server does not serve")
	}
	conn, events, err := zk.Connect([]string{address}, 30*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		return nil, err
	}
	for conn.State() != zk.StateHasSession {
		select {
		case <-events:
		case <-ctx.Done():
			conn.Close()
			return nil, context.Cause(ctx)
		}
	}
	return conn, nil
}

type zooKeeperMember struct {
	address  string
	failover bool
}

func joinZooKeeper(_ context.Context, l layout) (member, error) {
	return zooKeeperMember{l.Clients[l.Number], l.Failover}, nil
}

func (m zooKeeperMember) client(context.Context) (client, error) {
	return &zooKeeperClient{zooKeeperMember: m}, nil
}

func (m zooKeeperMember) leads(context.Context) (bool, error) {
	return zooKeeperMode(m.address) == "leader", nil
}

var openACL = zk.WorldACL(zk.PermAll)

type zooKeeperClient struct {
	zooKeeperMember

	mu   sync.Mutex // guards conn
	conn *zk.Conn
}

// session connects on first use.
func (c *zooKeeperClient) session(ctx context.Context) (conn *zk.Conn, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil {
		c.conn, err = connectZooKeeper(ctx, c.address)
	}
	return c.conn, err
}

func (c *zooKeeperClient) put(ctx context.Context, key string, value []byte) (err error) {
	var conn *zk.Conn
	// A new session for each write keeps the client's sleep out of the failover time.
	if c.failover {
		if conn, err = connectZooKeeper(ctx, c.address); err == nil {
			defer conn.Close()
		}
	} else {
		conn, err = c.session(ctx)
	}
	if err != nil {
		return err
	}
	if _, err = conn.Set("/"+key, value, -1); errors.Is(err, zk.ErrNoNode) {
		if _, err = conn.Create("/"+key, value, 0, openACL); errors.Is(err, zk.ErrNodeExists) {
			_, err = conn.Set("/"+key, value, -1)
		}
	}
	return err
}

func (c *zooKeeperClient) get(ctx context.Context, key string) ([]byte, error) {
	conn, err := c.session(ctx)
	if err == nil {
		_, err = conn.Sync("/" + key)
	}
	if err != nil {
		return nil, err
	}
	value, _, err := conn.Get("/" + key)
	return value, err
}

func (c *zooKeeperClient) lock(ctx context.Context, name string) (func(context.Context) error, error) {
	conn, err := c.session(ctx)
	if err != nil {
		return nil, err
	}
	l := zk.NewLock(conn, "/lock-"+name, openACL)
	return func(context.Context) error { return l.Unlock() }, l.Lock()
}

func (c *zooKeeperClient) watch(ctx context.Context, key string, seen func([]byte)) error {
	conn, err := c.session(ctx)
	if err == nil {
		_, err = conn.Sync("/" + key) // GetW fails at a follower that does not have the key yet
	}
	if err != nil {
		return err
	}
	go func() {
		for {
			value, _, changed, err := conn.GetW("/" + key)
			if err != nil {
				return
			}
			seen(value)
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	}()
	return nil
}
