package bft_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/lock"
)

func ExampleDial() {
	charter, err := bft.ReadCharter("charter.txt")
	if err != nil {
		log.Fatal(err)
	}
	key, err := bft.ReadKey("alice.key")
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	client, err := bft.Dial(ctx, charter, key)
	if err != nil {
		log.Fatal(err)
	}
	err = client.Mutex("settlement").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
		certificate, err := client.Certify(ctx, h)
		if err == nil {
			log.Printf("send these %d bytes with each request to the resource", len(certificate))
		}
		return err
	})
	if err := errors.Join(err, client.Close()); err != nil {
		log.Fatal(err)
	}
}

// A resource checks a certificate without contacting the cluster.
func ExampleCharter_Verify() {
	var (
		charter     bft.Charter
		certificate []byte            // from the request
		caller      ed25519.PublicKey // authenticated by the resource, for example with mutual TLS
	)
	grant, err := charter.Verify(certificate)
	if err != nil {
		log.Fatal(err)
	}
	if grant.Name != "settlement" || grant.Election || !grant.Holder.Key.Equal(caller) {
		log.Fatal("the certificate is for another lock or another member")
	}
	log.Printf("pass token %d to the resource's lock.Fence", grant.Token)
}
