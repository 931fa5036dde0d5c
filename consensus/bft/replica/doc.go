// Package replica runs one replica of a Byzantine fault-tolerant cluster, in
// which 3f+1 replicas tolerate f that lie. Programs use the cluster through
// package bft. CometBFT orders the requests.
//
// Byzantine mode is experimental and has had no security audit.
//
// Give each replica its own process, because CometBFT exits or panics on some
// corrupt stores. The command clatter-bft is such a process. See [Byzantine mode].
//
// # Charters and keys
//
// A new replica signs nothing until more than two thirds of the replicas, itself included, have the same
// version 1 of the charter. Until then the file can be corrected. Replicas whose first charters differ
// ignore each other and log a warning. A replica admits only the charter's keys and dials only its
// addresses. Keys from "openssl genpkey -algorithm ed25519" work too.
//
// A charter file with a higher version changes no permissions and no votes. Until the amendment passes,
// the replica warns, reports the version in force, and connects to the replicas of both. A replica that
// is to be added may start first, and waits until it is admitted. Repeating an amendment is harmless.
// A removed member gets bft.ErrKey once f+1 replicas have refused its key.
//
// A new cluster takes the newest rules at once. Later, the consents of a quorum raise them, and until
// then replicas warn of peers whose builds have other rules.
//
// # Cluster time
//
// Each replica votes how many steps of 250 ms have passed by its own clock, and f+1 votes advance cluster
// time. One of those is honest, so liars cannot shorten a lease, and the honest replicas alone are enough,
// so liars cannot stop the clock. Times for display count cluster time from 1970. A replica warns of a
// block dated more than 60 s ahead, and votes for it only after several failed rounds.
//
// Votes are carried in the blocks of requests, and cause a block only when something is due, or after 6 s.
// An idle session costs one block for each renewal, and an idle watch one every 2 s. A stale read is
// served as a linearizable one.
//
// With a commit latency of L, durations last up to 1 + L / 250 ms times as long. A faulty proposer can
// lose up to 6 s at each of its turns. This only delays expiry, so holds never overlap.
//
// At the charter's max-hold, a holder or leader is told to stop. If it does not release, the name is freed
// when its current lease ends. With max-hold, from rules 2 on, members also take turns at a name. Each has
// one request in a turn, and election.WithPreference orders candidates only within a turn. A request for
// several locks can still wait for all earlier requests, and later ones wait for it.
//
// # Slow and failed replicas
//
// The others skip a stopped replica's turn to propose. One that is connected and silent costs a timeout at
// each of its turns, and counts as connected for 15 s. The timeout stretches up to 25 times while commits
// are slow. A replica is not ready while it lacks a quorum, is stalled, is more than 10 blocks behind, or
// has another state than f+1 others.
//
// A proposer sends its block to every replica, so the links limit writes. Votes are sent before data.
// Proposals shrink after failed rounds and slow blocks, and keep space for small requests such as
// renewals. A request leaves the pool 30 s after its client last sent it.
//
// A restarted replica replays its blocks from the last checkpoint and fetches the rest. If the others have
// pruned those, it fetches a checkpoint whose header f+1 replicas confirm, and verifies its hash. That
// transfer is repeated unless it finishes within about 2,000 blocks. The replica signs nothing until it
// has caught up with a quorum to which it is directly connected.
//
// A replica waits when it lacks space, file descriptors or memory for a checkpoint. The same shortage in
// the block store or in CometBFT's log stops it, as does a disk error. It also stops if a peer shows it a
// vote of its own that its record lacks, but peers look only at the current height and the last 100 blocks.
//
// # Stored format
//
//   - identity has the line "clatter bft replica 2", whose number is the format of the whole directory,
//     and then the public key, the first charter and a CRC32C.
//   - signed is the signing record: height, round, step, time and hash of the last signed message, the
//     consensus lock and the last four votes, with a CRC32C. From byte 512 it has the locked or last
//     prevoted block. It is synced before each signature leaves, and a block before the lock on it.
//   - checkpoint-HEIGHT has the height, the size, CometBFT's state and commit, and a CRC32C. The
//     replicated state follows, and begins with its own version.
//   - blocks.db/ has CometBFT's blocks, of up to 2 MiB each, and a recent copy of its state, in LevelDB.
//   - wal/ is CometBFT's log of the current height. It is written only if the first round fails or the
//     replica is stopped.
//   - origin has the initial state after an import, and a CRC32C. It is equal on all replicas.
//   - proof-KEY has two conflicting votes, as CometBFT's DuplicateVoteEvidence message.
//   - lock is locked while the replica runs.
//
// A checkpoint is taken every 1,000 blocks and after each amendment. Later blocks carry its SHA-256, so
// replicas whose states differ log an error, and one that is outvoted stops. Three checkpoints are kept,
// with the blocks since the oldest. A replica recovers from the loss of checkpoints, blocks.db or wal,
// and resumes an undecided block from its signing record.
//
// # Use of CometBFT
//
// CometBFT v0.38 supplies the consensus state machine, its gossip, block validation and execution, the
// block store and the files of the log. The rest is clatter's, for the reasons in the comment of package
// internal/engine. The replicas run the same state machine as a Raft cluster.
//
// A fetched block enters the running consensus as the votes that decided it, so there is no separate sync
// mode in which a replica could get stuck. A proposed block enters it only when it is complete and in its
// canonical encoding. The signer enforces the consensus lock from its own record, and a replica joins a
// later round that f+1 others have reached.
//
// These commands, in this directory, run the demo, the longer tests and the benchmarks:
//
//	go run ./cmd/clatter-bft demo
//	go test ./... ./cmd/clatter-bft
//	go test ./internal/engine -run Restarted -restarts 100 -v
//	go test ./internal/engine -run RandomFaults -chaos 2m
//	go test ./internal/engine -run HostileProposer -hostile.turns 1000 -hostile.seed 7
//	go test ./internal/engine -tags stock -run '^$' -bench 'Writes|ViewChange' -benchtime 100x
//
// [Byzantine mode]: https://github.com/clatter-go/clatter/blob/main/docs/guides/byzantine.md
package replica
