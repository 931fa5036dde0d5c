package app

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// setEveryField gives all exported fields, at any depth, a value that is not zero.
func setEveryField(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.CanSet():
	case v.CanUint():
		v.SetUint(1)
	case v.CanInt():
		v.SetInt(1)
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString("x")
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setEveryField(v.Elem())
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setEveryField(v.Index(0))
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			setEveryField(field)
		}
	}
}

// This package decodes commands and queries at MachineVersion, but codes the rest with all fields of the
// build. If a message gained a field, replicas of two builds would disagree.
func TestNoMessageOfAMemberHasAFieldNewerThanMachineVersion(t *testing.T) {
	bodies := map[command.Op]command.Message{
		command.OpOpenSession: &command.OpenSession{}, command.OpKeepAlive: &command.KeepAlive{}, command.OpCloseSession: &command.CloseSession{},
		command.OpAcquire: &command.Acquire{}, command.OpCancelWait: &command.CancelWait{}, command.OpRelease: &command.Release{},
		command.OpAnnounce: &command.Announce{}, command.OpTxn: &command.Txn{}, command.OpAdd: &command.Add{},
		command.OpSwapCounter: &command.SwapCounter{}, command.OpIDBlock: &command.IDBlock{}, command.OpDelete: &command.Delete{},
	}
	messages := []command.Message{&command.Cmd{}, &command.Query{}, &command.Guard{}, &command.Event{}}
	for op := range command.Op(255) {
		if offered(op) {
			require.Contains(t, bodies, op)
			messages = append(messages, bodies[op])
		}
	}
	for _, m := range messages {
		setEveryField(reflect.ValueOf(m).Elem())
		if txn, ok := m.(*command.Txn); ok {
			txn.Submits = nil // they are refused, and never encoded
		}
		if cmd, ok := m.(*command.Cmd); ok {
			cmd.Headroom = command.NoHeadroom // App.command does not decode it
		}
		pinned := codec.Coder{Version: MachineVersion}
		m.Fields(&pinned)
		require.Equal(t, pinned.Written(), command.Encode(m), "%T has a newer field: make this package code it at MachineVersion", m)
	}
}
