package identity

import (
	"crypto/x509"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzCertificate: of any certificate, whoever signed it, Of reads a node or refuses;
// a node that it reads is named the same in a certificate of ours.
func FuzzCertificate(f *testing.F) {
	id, err := New("c", Node{"n", 7}, [][]byte{[]byte("0123456789abcdef")}, nil)
	require.NoError(f, err)
	other, err := New("d", Node{"n", 7}, [][]byte{[]byte("0123456789abcdef")}, nil)
	require.NoError(f, err)
	f.Add(id.keys.Load().leaf.Certificate[0])
	f.Add(other.keys.Load().leaf.Certificate[0])
	f.Fuzz(func(t *testing.T, der []byte) {
		leaf, err := x509.ParseCertificate(der)
		if err != nil {
			return
		}
		if name, err := SPIFFE(leaf); err == nil {
			require.NotEmpty(t, name)
			require.NotContains(t, name, "/")
		}
		n, err := id.Of(leaf)
		if err != nil {
			require.ErrorIs(t, err, ErrRefused)
			return
		}
		require.NotEmpty(t, n.Name)
		again, err := id.Of(&x509.Certificate{URIs: append(leaf.URIs[:0:0], uri("c", n))})
		require.NoError(t, err)
		require.Equal(t, n, again)
	})
}
