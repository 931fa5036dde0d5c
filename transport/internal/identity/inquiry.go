package identity

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"math/big"
	"slices"
	"strings"
)

// Difference is what an [Inquiry] has found out about a node.
type Difference uint8

// Differences.
const (
	Unanswered   Difference = iota // the node is down, or does not know inquiries
	OtherSecret                    // it does not accept this node's first secret
	OtherCluster                   // it accepts the secret and has another cluster name
	Neither                        // it accepts the secret and has the same cluster name
)

const (
	inquirySuffix = ".inquiry"
	nonceSize     = 14 // with a tag of the same size in hex, it fits a DNS label
)

var errInquiryOver = errors.New("an inquiry makes no connection")

// Inquiry asks a node that has refused this one whether the secret or the cluster name differs. It is
// a handshake that both ends abort:
//
//	server name:        hex(nonce | MAC("question", nonce)) ".inquiry"
//	certificate key ID: salt | MAC("secret", nonce, salt) | MAC("cluster", nonce, salt, cluster name)
//
// The key of the MACs depends on the secret alone. A server that cannot verify the question answers
// under a random key. So to anyone without the secret, including one who replays a question, every
// answer is random bytes in a certificate that names nothing, and is of no use for guessing the secret.
type Inquiry struct {
	cluster    string
	key, nonce []byte
	found      chan Difference
}

// Inquire prepares an inquiry about the first secret.
func (i *Identity) Inquire() *Inquiry {
	return &Inquiry{cluster: i.cluster, key: i.keys.Load().inquiry[0], nonce: random(nonceSize), found: make(chan Difference, 1)}
}

// Client is the TLS side that asks. Its handshake always fails.
func (q *Inquiry) Client(protocol string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol},
		ServerName:         hex.EncodeToString(question(q.key, q.nonce)) + inquirySuffix,
		InsecureSkipVerify: true, // the certificate only carries the answer
		VerifyConnection: func(cs tls.ConnectionState) error {
			if len(cs.PeerCertificates) > 0 {
				select {
				case q.found <- q.read(cs.PeerCertificates[0].SubjectKeyId):
				default:
				}
			}
			return errInquiryOver
		},
	}
}

// Result returns the finding, once, after the handshake has ended.
func (q *Inquiry) Result() Difference {
	select {
	case d := <-q.found:
		return d
	default:
		return Unanswered
	}
}

func (q *Inquiry) read(got []byte) Difference {
	if len(got) != nonceSize+2*sha256.Size {
		return Unanswered
	}
	const secretPart = nonceSize + sha256.Size
	switch want := answer(q.key, q.nonce, got[:nonceSize], q.cluster); {
	case hmac.Equal(got, want):
		return Neither
	case hmac.Equal(got[:secretPart], want[:secretPart]):
		return OtherCluster
	}
	return OtherSecret
}

// answerInquiry returns the TLS side that answers, if serverName is a question.
func (i *Identity) answerInquiry(protocol, serverName string) (config *tls.Config, isInquiry bool, err error) {
	text, isInquiry := strings.CutSuffix(serverName, inquirySuffix)
	asked, err := hex.DecodeString(text)
	if !isInquiry || err != nil || len(asked) != 2*nonceSize {
		return nil, false, nil
	}

	// A question that no secret verifies is answered under a random key, so that the answer reveals nothing.
	nonce, key := asked[:nonceSize], random(sha256.Size)
	for _, k := range i.keys.Load().inquiry {
		if hmac.Equal(asked, question(k, nonce)) {
			key = k
		}
	}

	ca, err := standIn()
	if err != nil {
		return nil, true, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: first, NotAfter: last,
		SubjectKeyId: answer(key, nonce, random(nonceSize), i.cluster),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, ca.key.Public(), ca.key)
	if err != nil {
		return nil, true, err
	}

	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol}, SessionTicketsDisabled: true,
		Certificates:     []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: ca.key}},
		ClientAuth:       tls.RequireAnyClientCert,
		VerifyConnection: func(tls.ConnectionState) error { return errInquiryOver },
	}, true, nil
}

func question(key, nonce []byte) []byte {
	return slices.Concat(nonce, mac(key, []byte("question"), nonce)[:nonceSize])
}

func answer(key, nonce, salt []byte, cluster string) []byte {
	return slices.Concat(salt, mac(key, []byte("secret"), nonce, salt), mac(key, []byte("cluster"), nonce, salt, []byte(cluster)))
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}
