// Command fleet is an instance of a fleet whose store is S3, for the step fleet-s3 of .ci/long.
// It is built against this checkout and against the last release.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup/s3backup"
)

const bucket = "backups"

func main() {
	ctx := context.Background()
	if len(os.Args) > 1 && os.Args[1] == "make-bucket" {
		must(connect("admin").MakeBucket(ctx, bucket, minio.MakeBucketOptions{}))
		return
	}
	cfg, err := node.ConfigFromEnv()
	must(err)
	cfg.Backups.Store = &s3backup.Store{Client: connect("app"), Bucket: bucket, Prefix: os.Getenv("S3_PREFIX")}
	must(node.Run(ctx, cfg, count, func(ctx context.Context, n *node.Node) error {
		return n.ListenAndServe(ctx, &http.Server{Addr: "127.0.0.1:8081", Handler: n.Handler(), ReadHeaderTimeout: time.Minute})
	}))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// connect uses the server's Unix socket, because no route leaves an instance's network namespace.
func connect(user string) *minio.Client {
	client, err := minio.New("localhost", &minio.Options{
		Creds: credentials.NewStaticV4(user, user+"-secret", ""), Region: "us-east-1",
		Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", os.Getenv("S3_SOCKET"))
		}},
	})
	must(err)
	return client
}

// count increments a counter under a lock, and appends each result and its token to the fleet's journal.
func count(ctx context.Context, n *node.Node) error {
	journal, err := os.OpenFile("journal", os.O_WRONLY|os.O_APPEND, 0)
	must(err)
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		err := n.Mutex("resource").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
			value, err := n.Counter("count").Add(ctx, 1)
			if err == nil {
				_, err = fmt.Fprintf(journal, "count %s %d\ntoken %[1]s %[3]d\n", os.Getenv("CLATTER_NAME"), value, h.Token())
			}
			return err
		})
		if err != nil && ctx.Err() == nil {
			log.Println("a call failed:", err)
		}
	}
	return journal.Close()
}
