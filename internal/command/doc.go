// Package command defines what a node can ask of the cluster and what it gets back: commands,
// queries, results and events. It holds no state, so code that only talks to the cluster imports
// this package and not the state machine.
//
// A [Cmd] has an [Op] and a body, which is one of the messages here, such as [Acquire] or [Submit].
// A [Query] reads the state. Both are answered with a [Result]. [Encode] and [Decode] convert any
// [Message]. The Problem method of a message says why it is invalid in every state, or returns "".
//
// Messages are stored in logs and hashed, and so are the texts of refusals. A field is only ever
// appended, and every change must depend on the cluster version (see package version).
//
// # Changing the state machine
//
//   - Rules follow the state, never the build: compare ClusterVersion in Apply with a constant that
//     names the rule, such as version.TaggedSnapshots. Old rules and readers stay for good.
//     Build level 1 silently ignores appended fields and snapshot sections.
//   - The state hash covers results and events. A new error text, an appended field, a new enum value, a
//     changed default limit, a stricter Check and a bug fix in Apply are all rule changes.
//   - Versions up to version.Released are closed, so changes go into a later one. Byzantine mode stays at
//     version 2, and a test fails if a message that it accepts gains a newer field.
//   - Until a cluster is finalized, nodes write only the old formats: entries, snapshots, files,
//     backups, streams, and the keys of latches and of package once.
//   - A snapshot is encoded while entries are applied, so call a record's write barrier (table.Barrier)
//     before changing it. Work that grows with the state goes into the backlog (protocol 37).
//   - Only [OpVersion] raises the version. The leader proposes it after asking each voter and standby
//     directly. A build that does not support it stops at that entry, and nodes whose version ranges do
//     not overlap refuse to connect.
//   - After a change, run .ci/pin as docs/design/releasing.md describes.
//
// # Adding a command
//
//  1. Define an [Op] with an unused number in ops.go, and a message type with a Fields method in the
//     file of its subject. List the message in internal/machine/fuzz_message_test.go.
//  2. Add a row to the table in ops.go, with its name, the version that introduces it and its traits.
//     The client, the voter and the machine all read them from there. Add a case to execute or
//     sessionless in internal/machine/dispatch.go, or to Table.Execute in package tasktable.
//  3. Put new state into a snapshot section with a new tag (internal/machine/sections.go), and into
//     Machine.Check. Encode a new field of an existing message under Coder.Has, and convert existing
//     state in the machine's migrations.
//  4. Give each new table a limit in [Bounds], a [BoundID] that its refusals pass to table.Full,
//     headroom in [Bounds.Widen], and a term in Machine.storedMemory. A command that stores something
//     needs a case in Machine.growth or Table.Growth.
//  5. Add a verb and a script in internal/machine/testdata. Add the command to the simulator's clients
//     if it involves sessions or time.
//  6. Describe it in internal/command/permit, with a decision on each field; a test fails until you do.
//  7. If a result has a Body, give the message a method that decodes it, in answers.go.
//  8. Send it with ask.Do, ask.DoNamed or lease.Keeper.Call, and put all that follows the answer into their
//     function finish, which Retry runs too. If the command is newer than version.Oldest, or if Byzantine
//     mode can reach the call, first call RequireVersion with [Op.Since]. The client and the voter need
//     no change.
//
// # Adding a read
//
//  1. Define a [QueryKind] with an unused number in query.go. If the answer needs a new message, define it
//     in the file of its subject, and list it in internal/machine/fuzz_message_test.go.
//  2. Answer it in Machine.Query, or in the Query method of the table that has the state. A build that does
//     not know a kind answers Unknown, so callers check the version as for a command.
//  3. Describe it in internal/command/permit; a test fails until you do.
//  4. Give it a constructor in package ask, which alone knows what the fields of [Query] mean for it.
//     Callers write ask.Task(queue, id).From(ctx, cluster). Only scans, watches and kv.Get build a Query
//     themselves, and a test in internal/test/tidy lists those places.
package command

// second is one second in ns, the unit of all times in messages.
const second = 1_000_000_000
