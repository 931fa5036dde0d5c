package identity

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"slices"
)

// maxProofs keeps the result of [Identity.Prove] within a control frame.
const maxProofs = 64

// keyring is everything that is derived from one list of secrets. It does not change. Each slice has
// an element for each secret.
type keyring struct {
	roots   *x509.CertPool
	leaf    tls.Certificate // signed by the authority of the first secret
	tags    []string        // server names by which members ask
	proof   [][]byte        // keys of Prove
	inquiry [][]byte        // keys of inquiries, the same under any cluster name
}

// SetSecrets replaces the secrets. After an error they are unchanged.
func (i *Identity) SetSecrets(secrets [][]byte) error {
	if len(secrets) == 0 {
		return errors.New("identity without a secret")
	}
	k := &keyring{roots: x509.NewCertPool()}
	for n, secret := range secrets {
		ca, caErr := newAuthority(i.cluster, secret)
		tag, tagErr := Derive(secret, i.cluster, "sni", 8)
		proof, proofErr := Derive(secret, i.cluster, "connection proof", sha256.Size)
		inquiry, inquiryErr := Derive(secret, "", "inquiry", sha256.Size)
		err := errors.Join(caErr, tagErr, proofErr, inquiryErr)
		if err == nil && n == 0 {
			k.leaf, err = ca.issue(i.cluster, i.self)
		}
		if err != nil {
			return err
		}
		k.roots.AddCert(ca.cert)
		k.tags = append(k.tags, hex.EncodeToString(tag))
		k.proof, k.inquiry = append(k.proof, proof), append(k.inquiry, inquiry)
	}
	i.keys.Store(k)
	return nil
}

// verify accepts only the authorities of the secrets, and as of a fixed day, since a node's clock may
// be wrong.
func (k *keyring) verify(leaf *x509.Certificate, usage x509.ExtKeyUsage) error {
	_, err := leaf.Verify(x509.VerifyOptions{Roots: k.roots, CurrentTime: within, KeyUsages: []x509.ExtKeyUsage{usage}})
	return err
}

// madeHandshake reports whether the handshake of a connection used one of these secrets.
func (k *keyring) madeHandshake(cs tls.ConnectionState, pki bool) bool {
	if pki {
		return slices.Contains(k.tags, cs.ServerName)
	}
	return len(cs.PeerCertificates) > 0 && k.verify(cs.PeerCertificates[0], x509.ExtKeyUsageAny) == nil
}

// Prove returns evidence that this end of a connection holds its current secrets. dialed says whether
// this end is the client. The evidence is bound to the connection and to the end (RFC 8446, section
// 7.5), so the peer can neither use it elsewhere nor send it back.
func (i *Identity) Prove(cs tls.ConnectionState, dialed bool) ([]byte, error) {
	label := "EXPORTER-clatter-server"
	if dialed {
		label = "EXPORTER-clatter-client"
	}
	binding, err := cs.ExportKeyingMaterial(label, nil, sha256.Size)
	if err != nil {
		return nil, err
	}
	var proofs []byte
	keys := i.keys.Load().proof
	for _, key := range keys[:min(len(keys), maxProofs)] {
		proofs = append(proofs, mac(key, binding)...)
	}
	return proofs, nil
}

// Trusts reports whether the peer of an established connection has shown one of the current secrets,
// in the handshake or in proofs, which is the result of its Prove.
func (i *Identity) Trusts(cs tls.ConnectionState, dialed bool, proofs []byte) bool {
	if i.keys.Load().madeHandshake(cs, i.pki != nil) {
		return true
	}
	accepted, err := i.Prove(cs, !dialed)
	if err != nil {
		return false
	}
	for want := range slices.Chunk(accepted, sha256.Size) {
		for got := range slices.Chunk(proofs, sha256.Size) {
			if hmac.Equal(want, got) {
				return true
			}
		}
	}
	return false
}

// mac is HMAC-SHA256 of the parts, of which only the last may vary in length.
func mac(key []byte, parts ...[]byte) []byte {
	h := hmac.New(sha256.New, key)
	for _, p := range parts {
		_, _ = h.Write(p) // never fails
	}
	return h.Sum(nil)
}
