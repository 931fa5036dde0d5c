// Package clatterv1 has the messages of package api, generated from clatter.proto.
package clatterv1

//go:generate buf generate
