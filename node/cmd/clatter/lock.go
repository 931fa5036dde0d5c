package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
)

func init() { register(lockCommand) }

func lockCommand(a *app) *cobra.Command {
	r := &leasedRun{app: a}
	var (
		label          string
		noWait, shared bool
		permits        int
	)

	cmd := &cobra.Command{
		Use:   "lock NAME [flags] -- COMMAND [ARG...]",
		Short: "Run a program under a lock",
		Long: `Wait for a lock, run a program, and release the lock when it ends. The program gets
the lock's name in $CLATTER_LOCK and its fencing token in $CLATTER_TOKEN.
` + leasedHelp,
		Example: `  clatter lock migrate -- ./migrate up
  clatter lock nightly --no-wait -- sh -c 'backup --fence "$CLATTER_TOKEN"'`,
		ValidArgsFunction: a.completeFirst(lockNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
			if cmd.Flags().Changed("permits") && (permits < 1 || permits > lock.MaxPermits) {
				return usageErrorf("--permits %d: use 1 to %d", permits, lock.MaxPermits)
			}

			r.acquire = func(ctx context.Context, n *node.Node, s *session.Session) (l heldLease, err error) {
				opts := []lock.Option{lock.WithSession(s), lock.WithOwner(cmp.Or(label, ownerLabel(args[1])))}
				if noWait {
					opts = append(opts, lock.NoWait())
					var cancel context.CancelFunc
					ctx, cancel = a.bounded(ctx)
					defer cancel()
				}

				var h *lock.Hold
				switch {
				case permits > 0:
					h, err = n.Semaphore(name, permits).Acquire(ctx, 1, opts...)
				case shared:
					h, err = n.RWMutex(name).RLock(ctx, opts...)
				default:
					h, err = n.Mutex(name).Lock(ctx, opts...)
				}
				if err != nil {
					return l, err
				}

				l = heldLease{ctx: h.Context(), asked: h.RevokeRequested(), release: h.Unlock}
				for name, token := range h.Tokens() { // there is one; a permit is named NAME#NUMBER
					l.env = []string{"CLATTER_LOCK=" + name, fmt.Sprint("CLATTER_TOKEN=", token)}
				}
				return l, nil
			}

			return r.run(cmd, "lock", args)
		},
	}

	r.configure(cmd)
	flags := cmd.Flags()
	flags.StringVar(&label, "owner", "", "`text` that others see as the holder (default the program, host and process ID)")
	flags.BoolVarP(&noWait, "no-wait", "n", false, "exit with 5 at once if the lock is taken")
	flags.BoolVar(&shared, "shared", false, "take the lock for reading, together with other readers")
	flags.IntVar(&permits, "permits", 0, "take one permit of a semaphore that has this `number`")
	cmd.MarkFlagsMutuallyExclusive("no-wait", "wait")
	cmd.MarkFlagsMutuallyExclusive("shared", "permits")
	return cmd
}
