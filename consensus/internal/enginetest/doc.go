// Package enginetest runs clusters of engines for tests, without gossip. It is imported only by tests.
package enginetest
