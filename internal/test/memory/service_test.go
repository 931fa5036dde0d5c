//go:build procedures && linux

// Package memory fills clusters of real processes that have the memory sizes of the example manifests:
//
//	go test -tags procedures -timeout 60m -v ./internal/test/memory
//
// A watchdog stands in for the container, and kills a process whose resident memory has passed the limit.
// Unlike a container, it does not count the kernel's buffers, and it does count all mapped pages of the program.
package memory

import (
	"context"
	"crypto/sha256"
	"errors"
	"log"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	// With this variable, the test binary is the service. It names the folder that has the two files below.
	folderVariable = "MEMORY_TEST_FOLDER"
	workFile       = "work" // the workers start when it exists
	ranFile        = "ran"  // they append the identity of each task to it

	workedQueue = "jobs"

	exportVariable    = "MEMORY_TEST_EXPORTS"   // if it is set, the service also handles exportQueue
	containerVariable = "MEMORY_TEST_CONTAINER" // the MiB at which the watchdog kills the service
	debugVariable     = "MEMORY_TEST_DEBUG"     // if it is set, the service logs at all levels
)

// identity is the SHA-256 of a random payload, so it also shows that the payload is intact.
type identity = [sha256.Size]byte

func TestMain(m *testing.M) {
	if os.Getenv(folderVariable) == "" {
		m.Run()
		return
	}

	if os.Getenv(debugVariable) != "" {
		slog.SetLogLoggerLevel(slog.LevelDebug)
	}
	ctx := context.Background()
	if mib, err := strconv.ParseInt(os.Getenv(containerVariable), 10, 64); err == nil {
		ctx = seam.With(ctx, seam.Env{Memory: func() (int64, int64) { return mib << 20, 0 }})
	}
	cfg, err := node.ConfigFromEnv()
	if err == nil {
		err = node.Run(ctx, cfg, serve, work, export, stages)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// serve answers HTTP on the TCP port whose number the node uses for UDP.
func serve(ctx context.Context, n *node.Node) error {
	return n.ListenAndServe(ctx, &http.Server{Addr: os.Getenv("CLATTER_LISTEN"), Handler: n.Handler()})
}

func work(ctx context.Context, n *node.Node) error {
	if !awaitFile(ctx, workFile) {
		return nil
	}
	return handle(ctx, n, filepath.Join(os.Getenv(folderVariable), ranFile))
}

// awaitFile waits until the test's folder has a file. It returns false if ctx ends first.
func awaitFile(ctx context.Context, name string) bool {
	for ctx.Err() == nil {
		if _, err := os.Stat(filepath.Join(os.Getenv(folderVariable), name)); err == nil {
			return true
		}
		time.Sleep(100 * time.Millisecond)
	}
	return false
}

func handle(ctx context.Context, n *node.Node, path string) error {
	q, err := workqueue.Open[[]byte](n, workedQueue, workqueue.Config{})
	if err != nil {
		return err
	}
	ran, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = q.Handle(ctx, func(ctx context.Context, t *workqueue.Task[[]byte]) error {
		if err := storeReceipt(ctx, n, t); err != nil {
			return err
		}
		id := sha256.Sum256(t.Payload)
		_, err := ran.Write(id[:])
		return err
	}, workqueue.Workers{N: 32})
	return errors.Join(err, ran.Close())
}
