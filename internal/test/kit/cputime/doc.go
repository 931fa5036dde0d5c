// Package cputime measures processor time for benchmarks. On a busy machine it varies less than elapsed time.
package cputime
