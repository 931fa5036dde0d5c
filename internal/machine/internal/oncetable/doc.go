// Package oncetable keeps the results of calls that carry a once key, so that a repeat of such a call
// gets the first result and is not carried out again.
//
// The keys of programs are in a [Window]. [Results] has the automatic request IDs, and all keys of older cluster versions.
//
// The state machine owns one [Table], and passes each command of a session through [Table.Run]. A result
// belongs to no session, so the table sees only the hard limits and [table.Step]. The rules and
// invariants of package machine apply here too, and the scripts that test them are in that package.
package oncetable
