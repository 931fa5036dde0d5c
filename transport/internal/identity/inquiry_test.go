package identity

import (
	"crypto/tls"
	"crypto/x509"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnAnswerToAnInquiryRepeatsNothingAndAdmitsNobody(t *testing.T) {
	server, err := New("shop", Node{"a", 1}, [][]byte{[]byte("the secret of the cluster")}, nil)
	require.NoError(t, err)
	asked := server.Inquire().Client("p").ServerName
	var answers [][]byte
	for range 2 {
		config, ok, err := server.answerInquiry("p", asked)
		require.NoError(t, err)
		require.True(t, ok)
		require.Error(t, config.VerifyConnection(tls.ConnectionState{}))
		der := config.Certificates[0].Certificate[0]
		require.NotContains(t, string(der), "shop")
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		answers = append(answers, cert.SubjectKeyId)
	}
	for at := 0; at+8 <= len(answers[0]); at++ {
		require.NotEqual(t, answers[0][at:at+8], answers[1][at:at+8], "a replay would show that the question was valid")
	}
}

// With a PKI the certificates do not depend on the secret, and the server name shows which was used.
func TestWithAPKITrustEndsWithTheSecretOfTheServerName(t *testing.T) {
	old, fresh := []byte("the secret that is removed"), []byte("the secret that replaces it")
	id := &Identity{cluster: "shop", self: Node{"a", 1}, pki: &PKI{}}
	require.NoError(t, id.SetSecrets([][]byte{old}))
	state := tls.ConnectionState{ServerName: id.keys.Load().tags[0]}
	require.NoError(t, id.SetSecrets([][]byte{fresh, old}))
	require.True(t, id.keys.Load().madeHandshake(state, true))
	require.NoError(t, id.SetSecrets([][]byte{fresh}))
	require.False(t, id.keys.Load().madeHandshake(state, true))
}
