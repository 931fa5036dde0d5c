// Command byzantine is the agent of the tests of Byzantine mode: a replica or a client, in the directory
// of its cluster. It needs the replica's module, which the main module must not require, so the tests
// compile it there, together with agent/protocol.go.
package main

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica"
)

var (
	dir      = flag.String("dir", "", "directory of the cluster")
	name     = flag.String("name", "", "name of the replica; a client has none")
	isNew    = flag.Bool("new", false, "Config.New")
	finalize = flag.Bool("finalize", false, "adopt the newest rules at once")
	imports  = flag.Bool("import", false, "begin with the export in the directory")
)

var replicas = []string{"r1", "r2", "r3", "r4"}

func main() {
	flag.Parse()
	exitOnError(os.Chdir(*dir))
	if *name == "" {
		serve(new(client).answer)
	} else {
		exitOnError(catch(runReplica))
	}
}

// runReplica answers every command with the replica's status.
func runReplica() {
	cfg := replica.Config{Charter: must(bft.ReadCharter("charter")), Key: must(bft.ReadKey(*name + ".key")), Dir: *name + ".data", New: *isNew}
	configure(&cfg)
	r := must(replica.Start(context.Background(), cfg))
	serve(func(context.Context, string, []string) (string, error) {
		s := r.Status()
		expect(len(s.Liars) == 0, "these replicas have voted twice: %v", s.Liars)
		return fmt.Sprintf(`{"Height": %d, "Checkpoint": %d, "Finalized": %t}`, s.Height, s.Checkpoint, finalized(s)), s.Err
	})
}

// client acts as two members. It keeps the list of the cluster's datasets in a file.
type client struct{ alice, bob *bft.Client }

func (c *client) answer(ctx context.Context, command string, args []string) (string, error) {
	switch command {
	case "init": // two addresses for each replica
		writeCharter(args)

	case "dial":
		c.alice, c.bob = dial("alice"), dial("bob")

	case "fill": // [verify]
		all := datasets()
		d := fill(ctx, c.alice, c.bob, len(all))
		if args[0] == "verify" {
			d.verifyData(ctx, c.alice)
			d.verifyLive(ctx, c.alice)
		}
		check(os.WriteFile("datasets", must(json.Marshal(append(all, d))), 0o600))

	case "verify": // [imported]
		expect(len(datasets()) > 0, "there is no dataset")
		for _, d := range datasets() {
			d.verifyData(ctx, c.alice)
			if args[0] == "imported" {
				token := must(c.alice.Mutex(d.name("held")).TryLock(ctx)).Token()
				expect(token > d.Token, "token %d came after %d", token, d.Token)
			} else {
				d.verifyLive(ctx, c.alice)
			}
		}

	case "amend":
		amend(ctx, c.alice)

	case "suspects": // the replicas whose answers have differed from those of the others
		return fmt.Sprint(append(c.alice.Suspects(), c.bob.Suspects()...)), nil

	case "export":
		export(ctx)

	default:
		return "", fmt.Errorf("unknown command %q", command)
	}
	return "null", nil
}

func datasets() (all []dataset) {
	check(json.Unmarshal(must(os.ReadFile("datasets")), &all))
	return all
}

func writeCharter(addrs []string) {
	charter := bft.Charter{Name: "upgrade", Version: 1, MaxHold: time.Hour}
	for i, name := range replicas {
		charter.Replicas = append(charter.Replicas, bft.Replica{Name: name, Key: newKey(name), Addr: addrs[2*i], PeerAddr: addrs[2*i+1]})
	}
	charter.Members = []bft.Member{
		{Name: "alice", Key: newKey("alice"), Write: []string{""}},
		{Name: "bob", Key: newKey("bob"), Write: []string{"bob/"}, Read: []string{"keys/"}},
	}
	check(os.WriteFile("charter", charter.Format(), 0o600))
	check(os.WriteFile("datasets", []byte("[]"), 0o600))
}

func newKey(name string) ed25519.PublicKey {
	public, private, err := ed25519.GenerateKey(nil)
	check(err)
	check(os.WriteFile(name+".key", must(bft.FormatKey(private)), 0o600))
	return public
}

func dial(member string) *bft.Client {
	return must(bft.Dial(context.Background(), must(bft.ReadCharter("charter")), must(bft.ReadKey(member+".key")), bft.WithSessionTTL(time.Minute)))
}

// amend adds a member, which makes every replica take a checkpoint. The charter file stays at version 1.
func amend(ctx context.Context, c *bft.Client) {
	current := c.Charter()
	next := current.Clone()
	next.Version++
	member := fmt.Sprint("member", next.Version)
	next.Members = append(next.Members, bft.Member{Name: member, Key: newKey(member), Read: []string{""}})
	var approvals [][]byte
	for _, name := range replicas {
		approvals = append(approvals, current.Approve(next, must(bft.ReadKey(name+".key"))))
	}
	check(c.Amend(ctx, next, approvals...))
}
