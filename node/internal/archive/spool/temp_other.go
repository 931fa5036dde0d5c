//go:build !linux

package spool

import "errors"

// createTemp needs O_TMPFILE, which only Linux has.
func createTemp(string) (tempFile, error) { return nil, errors.ErrUnsupported }
