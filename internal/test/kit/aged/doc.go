// Package aged builds, for tests, the state of a cluster that has used every stored feature and whose
// snapshot sections are larger than any buffer or batch. Small states hide bugs in code that reads or
// writes in pieces.
//
// [Build] makes the state with ordinary commands, and [Read] lists its contents for comparisons. The
// tests of this package fail if a stored field is never set in the state or if a section is too small.
// To fix such a failure, add the commands that store the field to the file of their subject. Package
// nodetest serves the state on real nodes.
//
// The directory testdata has the state as each release from build level 3 on wrote it.
package aged
