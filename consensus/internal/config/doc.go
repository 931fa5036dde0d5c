// Package config describes what a node is told: its settings and timing, the peers that gossip
// knows, and the versions that they support.
package config
