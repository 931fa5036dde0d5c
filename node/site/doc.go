// Package site connects clusters in several datacenters.
//
// Each site is an ordinary cluster with its own quorum, secret and data. Two or three of its nodes
// are gateways, which form a second network with the gateways of the other sites:
//
//	go site.Serve(ctx, n, site.Config{
//		Site: "fra", Listen: ":7947", Join: []string{"gw.nyc.example.com:7947"}, SecretFile: "wan.secret",
//		Export: site.Export{Write: []string{"shared/"}},
//	})
//
// Any node can then call another site, within what that site exports:
//
//	sites := site.Open(n)
//	defer sites.Close()
//	hold, err := sites.At("nyc").Mutex("shared/deploy").Lock(ctx)
//
// A call names the site that decides it. Nothing is agreed across sites, so the failure of one
// stops no other. Gateways store nothing: a caller resends its commands through another gateway,
// and the cluster applies each once.
//
//	caller ──► own gateway ──► their gateway ──► their leader
//	client.go  relay.go        execute.go, export.go
//
// Everything here is safe for concurrent use.
package site
