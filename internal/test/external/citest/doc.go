// Package citest checks how the scripts in .ci select, run and resume steps. It contains only tests.
// They copy the scripts to a small repository, in which each step only records that it has run.
package citest
