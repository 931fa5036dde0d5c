// Package wal keeps one replica's raft log and its snapshots on disk.
//
// A log is a directory of segments, files of fixed size that are reserved before they
// are used. A segment holds frames; a frame holds what one call of [Log.Append] made
// durable: entries and the HardState that came with them, or a marker that names the
// newest snapshot. Every frame's CRC32C is seeded with that of the frame before it, and
// every segment starts with the CRC at the end of the one before, so the log is one
// chain: nothing in it can be changed, dropped or exchanged without breaking it.
//
//	segment   head 96 bytes | frame | frame | ... | zeros | tail 16 bytes
//	frame     head 16 bytes | payload | 0xa5 padding, 2 to 17 bytes, to a multiple of 16
//	snapshot  head | chunk | chunk | ... | footer
//
// The form of the files is in frame.go, record.go, segment.go and snapshot.go, what a
// start makes of them in open.go and settle.go, and what raft reads in index.go and storage.go.
//
// # Invariants
//
// W1: what was acknowledged survives the loss of power, and damage is reported, never
// served. At most one frame is ever written and not yet synced; so exactly the last
// frame of a log may be torn, and it counts as torn only if one of its sectors is all
// zero, which is what the disk held before. Everything else that does not verify is
// damage. Two measures make the rule sharp: space after the last frame is zero, also in
// recycled segments; and no frame has a sector that is nearly zero by itself, since
// payloads that would are masked (see seal). The one damage that passes for a torn write
// is a last sector that turned to zeros after its sync: it costs the frames in it.
//
// A log from which one file was removed is damaged, never a shorter log: numbers without
// a gap tell of one in the middle, and the tail of each segment but the last, zero before,
// says that another follows. It becomes durable behind the name of the next segment and
// before anything in that is acknowledged, which costs one sync more for each segment. Only
// the oldest segments may be missing, as far as the snapshot holds what was in them,
// because that is what compaction does; and a directory without any segment is
// [ErrNotFound], so whoever has a log must know that from elsewhere.
//
// HardState is never older than the entries that came with it. Entries are replaced by
// later frames, as raft replaces a conflicting suffix; the file before stays as it is.
// A snapshot is complete and durable under its name before its marker is in the log, and
// segments go, oldest first, only after that. One that is received from another replica
// is a temporary file, which no restart uses, until all of it was read back; [Log.Install]
// then lets the log begin anew behind it, whatever it held.
//
// # Concurrency
//
// All methods may be called at once. One append is written at a time; readers wait for
// no disk, unless they read entries that are no longer in memory. SaveSnapshot, Install, Compact
// and RemoveLeftovers exclude each other, and stop appends only while they write their marker.
// There is no goroutine, and the order of disk operations depends on nothing but the
// order of calls.
//
// # Failure
//
// The first error of a write or a sync poisons the log: every later append returns
// [ErrPoisoned], because after a failed fsync nobody knows what the disk holds. Only
// opening the log again, which repairs the last write, ends that. A full disk is a
// [FullError], not poison: it is met while a segment is reserved or, where nothing is
// overwritten in place, while a frame is written. Nothing of the append counts then, and
// the same one succeeds once there is room. Any other shortage ([vfs.IsShortage]) is treated
// alike at those operations. The rest, such as a sync of the directory or a read, cannot be
// backed out of, so a running replica gives the log a [vfs.Retrying] file system.
package wal
