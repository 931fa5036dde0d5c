// Command testnode is one node for tests that need real processes: it does what the
// lines on its standard input say and answers each with one line. A line begins with a
// word, which its answer begins with, too: lines are carried out at once, and only those
// about locks one after the other.
//
//	put KEY VALUE     ok | unknown | fail TEXT
//	add NAME          ok VALUE | unknown | fail TEXT
//	get KEY           ok VALUE | ok, if there is no such key | fail TEXT
//	counter NAME      ok VALUE | fail TEXT
//	submit QUEUE TIME ok TASK, whose first attempt takes so long | unknown | fail TEXT
//	tasks QUEUE       ok NUMBER: of those that wait for a worker | fail TEXT
//	ended QUEUE       ok NUMBER NUMBER NUMBER: not ended, done, failed | fail TEXT
//	result QUEUE TASK ok STATE CLAIM, once it has ended: the claim that it was done under | fail TEXT
//	work QUEUE        ok LEADER: a task has started here, and will not end | fail TEXT
//	run QUEUE FILE    ok: tasks are run here from now on, and FILE tells of each attempt | fail TEXT
//	lock NAME         ok TOKEN | fail TEXT
//	believe           yes | no: whether the last lock is still held
//	unlock            ok | fail TEXT
//	health            ok LEADER | fail TEXT: why the replica has ended
//	serve             ok URL of the node's HTTP handler | fail TEXT
//	remove NAME       ok | fail TEXT
//	backup FILE       ok | fail TEXT
//	restore FILE      ok | fail TEXT
//	leave             ok | fail TEXT
//	decommission      ok | fail TEXT
//
// It closes the node and exits at the end of its input. Tests run it through package remote.
package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/testnode/remote"
	"github.com/clatter-go/clatter/node"
)

// patience bounds a start and each command: a test learns what became of it.
const patience = time.Minute

func main() {
	if err := run(os.Args[1:]); err != nil {
		exit(err)
	}
}

func exit(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// run takes one argument, the remote.Settings as JSON.
func run(args []string) error {
	var s remote.Settings
	if len(args) != 1 || json.Unmarshal([]byte(args[0]), &s) != nil {
		return errors.New("usage: testnode SETTINGS")
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if s.ShortLog { // a killed node is then sometimes in the midst of a snapshot, or needs one
		ctx = seam.With(ctx, seam.Env{Retain: seam.Retention{Entries: 300, Snapshot: 64 << 10, Trail: 16 << 10, Keep: 64 << 10}})
	}
	n, err := node.Start(ctx, node.Config{
		Name: s.Name, Dir: s.Dir, Listen: s.Listen, SecretFile: s.SecretFile, Join: s.Join,
		Expect: s.Expect, Voters: s.Voters, NonVoter: s.NonVoter, SessionTTL: s.SessionTTL,
	})
	if err != nil {
		return err
	}
	c := &console{node: n}
	in := bufio.NewScanner(os.Stdin)
	var wg sync.WaitGroup
	for in.Scan() {
		tag, line, _ := strings.Cut(in.Text(), " ")
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(s.Timeout, patience))
			defer cancel()
			answer := c.do(ctx, strings.Fields(line))
			fmt.Println(tag, answer) // one write: lines are not mixed
		})
	}
	wg.Wait()
	return n.Close()
}

type console struct {
	node *node.Node

	locks sync.Mutex // guards hold, and is held while somebody waits for it
	hold  *lock.Hold
}

func (c *console) do(ctx context.Context, args []string) string {
	var value any = ""
	var err error
	switch args = append(args, "", "", ""); args[0] {
	case "lock", "believe", "unlock":
		c.locks.Lock()
		defer c.locks.Unlock()
	}
	switch args[0] {
	case "put":
		_, err = c.node.KV("").Put(ctx, args[1], []byte(args[2]))
	case "add":
		value, err = c.node.Counter(args[1]).Add(ctx, 1)
	case "get":
		e, bad := c.node.KV("").Get(ctx, args[1])
		if value, err = string(e.Value), bad; errors.Is(err, kv.ErrNotFound) {
			err = nil // an answer, and none that a test may take for a node in trouble
		}
	case "counter":
		value, err = c.node.Counter(args[1]).Get(ctx)
	case "submit", "tasks", "ended", "result", "work", "run":
		value, err = c.tasks(ctx, args[0], args[1], args[2])
	case "lock":
		if c.hold, err = c.node.Mutex(args[1]).Lock(ctx); err == nil {
			value = c.hold.Token()
		}
	case "believe":
		if c.hold.Valid() && c.hold.Context().Err() == nil {
			return "yes"
		}
		return "no"
	case "unlock":
		err = c.hold.Unlock(ctx)
	case "health":
		var s node.Status
		if s, err = c.node.Status(ctx); err == nil {
			value, err = s.Leader, s.Err
		}
	case "serve":
		value, err = c.serve()
	case "remove", "backup", "restore", "leave", "decommission":
		err = c.admin(ctx, args[0], args[1])
	default:
		err = errors.New("no such command")
	}
	switch {
	case errors.Is(err, consensus.ErrUnknown):
		return "unknown"
	case err != nil:
		return "fail " + strings.ReplaceAll(err.Error(), "\n", " ")
	}
	return strings.TrimSpace(fmt.Sprint("ok ", value))
}
