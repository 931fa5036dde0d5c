// Network runs clatter on links with delay, little bandwidth and outages. It checks three behaviours on such links,
// and measures the table "Across zones and regions" of docs/reference/benchmarks.md, which describes the method.
// It needs Linux, root, ip and /dev/net/tun. From the repository root:
//
//	go -C internal/test/bench run ./network                    the checks, and then the table
//	go -C internal/test/bench run ./network reads drain blip   only the checks, or some of them
//	go -C internal/test/bench run ./network table              only the table
//
// It exits with status 1 if a check misses a limit. The table has no limits.
//
// Each host is a process in a network namespace without a name, which the kernel removes when the process has ended.
// Its only way out is a TUN device, and this program carries the packets between those devices.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/clatter-go/clatter/internal/test/bench/child"
)

// partTimeout ends a part whose hosts have stopped answering.
const partTimeout = 10 * time.Minute

var parts = map[string]func(context.Context) error{
	"reads": checkReads,
	"drain": checkDrain,
	"blip":  checkBlip,
	"table": printTable,
}

func main() {
	log.SetFlags(0)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	var err error
	switch {
	case child.Is():
		err = serveOrders(ctx)
	case len(os.Args) > 1:
		err = runParts(ctx, os.Args[1:])
	default:
		err = runParts(ctx, []string{"reads", "drain", "blip", "table"})
	}
	if err != nil {
		log.Fatal(err)
	}
}

func runParts(ctx context.Context, names []string) error {
	for _, name := range names {
		if parts[name] == nil {
			return fmt.Errorf("there is no part %q: use reads, drain, blip or table", name)
		}
	}

	var failures []error
	for _, name := range names {
		part, cancel := context.WithTimeout(ctx, partTimeout)
		if err := parts[name](part); err != nil {
			failures = append(failures, fmt.Errorf("%s failed: %w", name, err))
		}
		cancel()
	}
	return errors.Join(failures...)
}
