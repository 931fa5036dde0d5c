package identity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAForbiddenKeyIsNamedAtTheStart(t *testing.T) {
	const policy = "tlsauth=no256ecc"
	if os.Getenv("GODEBUG") != policy { // crypto/tls reads it only when the process starts
		self, err := os.Executable()
		require.NoError(t, err)
		cmd := exec.CommandContext(t.Context(), self, "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "GODEBUG="+policy)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}

	_, err := New("c", Node{"a", 1}, [][]byte{one}, nil)
	require.ErrorContains(t, err, policy)

	pki := &PKI{Config: newOffice(t).certify(t, "spiffe://corp/node/a", time.Now().Add(time.Hour)), Name: SPIFFE}
	_, err = pki.Own()
	require.ErrorContains(t, err, policy)

	allowed, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	require.NoError(t, err)
	require.NoError(t, checkPolicy(&x509.Certificate{PublicKey: allowed.Public()}))
	_, err = New("c", Node{"a", 1}, [][]byte{one}, pki)
	require.NoError(t, err, "with a PKI, the secret's certificates are not used")
}
