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
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

type zooKeeperCluster struct {
	processes
	addresses []string // for clients, in the order of the processes
	killable  bool
}

func startZooKeeper(ctx context.Context, dir string, killable bool) (cluster, error) {
	c := &zooKeeperCluster{killable: killable}
	addresses, err := freeAddresses(3 * members)
	if err != nil {
		return c, err
	}
	c.addresses = addresses[:members]
	port := func(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
	common := "tickTime=2000\ninitLimit=10\nsyncLimit=5\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\nadmin.enableServer=false\n"
	for i := range members {
		common += fmt.Sprintf("server.%d=%s:%s\n", i+1, addresses[members+i], port(addresses[2*members+i]))
	}
	for i, address := range c.addresses {
		own := filepath.Join(dir, memberName(i))
		cmd := command(ctx, java.path, "-Xmx1000m", "-Dzookeeper.jmx.log4j.disable=true", "-cp", zooKeeperJar.path,
			"org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg")
		err := errors.Join(os.Mkdir(own, 0o700),
			os.WriteFile(filepath.Join(own, "myid"), fmt.Append(nil, i+1), 0o600),
			os.WriteFile(filepath.Join(own, "zoo.cfg"), fmt.Appendf(nil, "%sdataDir=%s\nclientPort=%s\n", common, own, port(address)), 0o600))
		if err == nil {
			err = c.launch(cmd, own)
		}
		if err != nil {
			return c, err
		}
	}
	return c, nil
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

func (c *zooKeeperCluster) client(_ context.Context, n int) (client, error) {
	return &zooKeeperClient{cluster: c, member: n % members}, nil
}

// leadAtFirst renumbers the servers, since ZooKeeper cannot move its leader.
func (c *zooKeeperCluster) leadAtFirst(context.Context) error {
	leader := -1
	for i, address := range c.addresses {
		switch zooKeeperMode(address) {
		case "":
			return errors.New("a server does not serve")
		case "leader":
			leader = i
		}
	}
	if leader < 0 {
		return errors.New("no server leads")
	}
	c.addresses[0], c.addresses[leader] = c.addresses[leader], c.addresses[0]
	c.all[0], c.all[leader] = c.all[leader], c.all[0]
	return nil
}

func (c *zooKeeperCluster) killLeader(ctx context.Context) error {
	err := c.leadAtFirst(ctx)
	if err == nil {
		c.all[0].kill()
	}
	return err
}

var openACL = zk.WorldACL(zk.PermAll)

type zooKeeperClient struct {
	cluster *zooKeeperCluster
	member  int

	mu      sync.Mutex // guards what follows
	address string
	conn    *zk.Conn
}

// session connects on first use, and again if leadAtFirst has renumbered the servers.
func (c *zooKeeperClient) session(ctx context.Context) (conn *zk.Conn, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if address := c.cluster.addresses[c.member]; address != c.address {
		if conn, err = connectZooKeeper(ctx, address); err != nil {
			return nil, err
		}
		c.address, c.conn = address, conn
	}
	return c.conn, nil
}

func (c *zooKeeperClient) put(ctx context.Context, key string, value []byte) (err error) {
	var conn *zk.Conn
	// A new session for each write keeps the client's sleep out of the failover time.
	if c.cluster.killable {
		if conn, err = connectZooKeeper(ctx, c.cluster.addresses[c.member]); err == nil {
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
