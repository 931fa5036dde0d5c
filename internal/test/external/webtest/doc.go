// Package webtest runs a small HTTP service on three real processes, while its clients disconnect at
// random and its leader is killed twice. It contains only tests, which need the build tag procedures;
// see docs/design/testing.md.
package webtest
