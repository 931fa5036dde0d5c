// Package tidy tests the structure of the module: which package may import which, where
// each library is used, that the deterministic cores have no side effects, and that the
// library never panics or exits its host.
//
// It exports nothing. An exception to a rule is an entry in that rule's table, with the reason.
package tidy
