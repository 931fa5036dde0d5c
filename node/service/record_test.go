package service

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzRecord(f *testing.F) {
	f.Add("a/n/b:1", []byte(`{"name":"a","node":"n","addr":"b:1","tags":["V2"],"meta":{"k":"v"},"healthy":true,"boot":"7","future":1}`))
	f.Add("a/n/[::1]:1", []byte(`{"name":"a","node":"n","addr":"[::1]:1","weight":10000,"reason":"\u001b[2J"}`))
	f.Add("", []byte(`null`))
	f.Fuzz(func(t *testing.T, key string, value []byte) {
		r, err := decodeRecord(key, value)
		if err != nil {
			return
		}
		require.Positive(t, r.Weight)
		require.NotContains(t, r.Reason, "\x1b")
		again := r
		require.NoError(t, again.normalize(""))
		require.Equal(t, r, again)
	})
}
