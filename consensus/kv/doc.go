// Package kv is an ordered, replicated store for configuration and coordination.
//
// Every node sees the same keys. Take those under a prefix, and read and write them on any node:
//
//	config := n.KV("config/") // n is a *node.Node
//	rev, err := config.Put(ctx, "mode", []byte("blue"), kv.TTL(time.Hour))
//	if err != nil {
//		return err
//	}
//	// This write fails with kv.ErrConflict if the key has changed since rev.
//	if _, err := config.Put(ctx, "mode", []byte("green"), kv.IfRev(rev), kv.KeepTTL()); err != nil {
//		return err
//	}
//	// The loop gets the current value and then every change, until ctx ends.
//	for c, err := range config.WatchKey(ctx, "mode", kv.Resync()) {
//		if err != nil {
//			return err
//		}
//		if c.Kind == kv.Init || c.Kind == kv.Put {
//			fmt.Printf("the mode is %s\n", c.Entry.Value)
//		}
//	}
//
// Values are bytes, and an empty one is read as nil. [MapOf] stores typed values instead. Every change
// gets a revision, a number that increases across the whole store.
//
//   - [KV.Get] reads a key. [KV.Scan], [KV.Children], [KV.ScanPage] and [KV.ScanRange] read many.
//   - [KV.Put], [KV.Delete] and [KV.Append] take conditions: [IfRev], [IfAbsent], and [Guard] for the
//     holder of a lock. [KV.DeletePrefix] deletes many keys.
//   - [KV.Txn] and [Map.Update] read and write atomically, and run again after a conflict.
//   - [TTL], [Retain] and [Ephemeral] make a key expire. [KV.TTL] reads the time that is left,
//     [KV.Touch] extends it, and [KeepTTL] keeps it during a write.
//   - [KV.Watch] and [KV.WatchKey] report changes, and [KV.View] keeps a local copy of a prefix current.
//
// A [KV] is safe for concurrent use, and a [Tx] belongs to its function.
//
// # Order
//
// Reads are linearizable: on every node, they see all writes that returned before they began. So a
// program can write several keys and then a marker, and whoever reads or watches the marker also sees
// those keys. [Stale] and [AtLeast] allow an older state, which one replica can return alone.
//
// Concurrent calls have no order, so put writes that belong together into one [KV.Txn]. A write whose
// outcome is unknown may take effect after its caller's later writes. Ask for its outcome first, or
// give the later writes a condition.
//
// # Errors
//
// Without a quorum, a call waits until its context ends. After [consensus.ErrNoQuorum], nothing has
// happened and you can call again. If a transaction spent most of that time on conflicts, its error is
// also [consensus.ErrContended]. After [consensus.ErrUnknown], the write may have happened:
// [consensus.Retry] returns its outcome, and a [OnceKey] makes it safe to call again. Arguments that
// can never work are [consensus.ErrInvalid] before anything is sent.
//
// # Limits
//
// A key has at most 1 KiB and a value 1 MiB. A transaction has at most 128 operations and 1 MiB of values.
//
// The store is held in memory. By default it has at most 1,000,000 keys, 1 GiB of keys and values (each
// key counts 128 bytes more), and 100,000 directories of [KV.Append], each of which counts until
// [KV.DeleteSequence]. A write beyond a limit is refused as a whole with [consensus.ErrOverloaded], which
// names the limit. A write that does not make the store larger, such as a delete, is never refused for that.
//
// The cluster keeps the last 10,000 changes, or 64 MiB, for watches that fall behind.
package kv
