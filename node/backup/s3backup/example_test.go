package s3backup_test

import (
	"context"
	"log"
	"os"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup/s3backup"
)

// A cluster without data directories keeps its state in a bucket, so each run of this program counts one more start.
func Example() {
	client, err := minio.New(os.Getenv("S3_ENDPOINT"), &minio.Options{Creds: credentials.NewEnvAWS(), Secure: true})
	if err != nil {
		log.Fatal(err)
	}
	cfg := node.Config{Backups: node.BackupConfig{
		Store: &s3backup.Store{Client: client, Bucket: "backups", Prefix: "shop"},
	}}
	err = node.Run(context.Background(), cfg, func(ctx context.Context, n *node.Node) error {
		_, err := n.Counter("starts").Add(ctx, 1)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}
