// Package fencetable keeps the replicated fences: the highest token that each resource has seen, and
// the runs that are under way at it or wait for it.
//
// The state machine owns one [Table], which sees the rest of the machine only through [Sessions], the
// hard limits and [table.Step]. The rules and invariants of package machine apply here too, and the
// scripts that test them are in that package.
package fencetable
