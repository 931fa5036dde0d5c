package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// issueCertificates writes ca.pem, and NAME.pem and NAME.key for each name, as a Windows editor saves them.
func issueCertificates(t *testing.T, dir string, names ...string) {
	t.Helper()
	save := func(name, kind string, der []byte, err error) {
		require.NoError(t, err)
		text := strings.ReplaceAll(string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})), "\n", "\r\n")
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("\ufeff"+text), 0o600))
	}
	caKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	from, until := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	ca := &x509.Certificate{NotBefore: from, NotAfter: until, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	ca.Subject.CommonName = "test authority"
	der, err := x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
	save("ca.pem", "CERTIFICATE", der, err)
	for _, name := range names {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		leaf := &x509.Certificate{NotBefore: from, NotAfter: until, URIs: []*url.URL{{Scheme: "spiffe", Host: "test", Path: "/node/" + name}}}
		der, err := x509.CreateCertificate(rand.Reader, leaf, ca, key.Public(), caKey)
		save(name+".pem", "CERTIFICATE", der, err)
		der, err = x509.MarshalPKCS8PrivateKey(key)
		save(name+".key", "PRIVATE KEY", der, err)
	}
}

func TestAClusterWithItsOwnAuthorityNeedsACertificate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	issueCertificates(t, dir, "n1", "operator")
	as := func(name string, args ...string) []string {
		return append(args, "--tls-ca", filepath.Join(dir, "ca.pem"), "--tls-cert", filepath.Join(dir, name+".pem"), "--tls-key", filepath.Join(dir, name+".key"))
	}
	c := newCluster(t, 1, as("n1")...)
	require.Contains(t, c.ok(t, as("operator", "status")...), "healthy")
	require.Contains(t, c.fails(t, exitRefused, "status"), "--tls")
	require.Contains(t, c.fails(t, exitRefused, as("n1", "status")...), "a certificate of its own")
	require.Contains(t, c.fails(t, exitUsage, "status", "--tls-ca", "ca.pem"), "needed together")
	require.Contains(t, c.ok(t, as("operator", "status")...), "healthy")
}

func TestAnAgentFollowsTheCertificatesOfItsNodeAndItsGateway(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	dir := t.TempDir()
	issueCertificates(t, dir, "n1", "fra.n1")
	files := func(flag, name string) []string {
		return []string{flag + "-ca", filepath.Join(dir, "ca.pem"), flag + "-cert", filepath.Join(dir, name+".pem"), flag + "-key", filepath.Join(dir, name+".key")}
	}
	gateway := []string{"--http=127.0.0.1:0", "--site=fra", "--site-listen=127.0.0.1:0", "--site-secret=" + testSiteSecret}
	agent := newCluster(t, 1, slices.Concat(gateway, files("--tls", "n1"), files("--site-tls", "fra.n1"))...).agents[0]
	awaitFailed := func(value string) {
		eventually(t, "clatter_reload_failed is "+value, func() bool {
			_, metrics := fetch(t, "http://"+agent.HTTP+"/metrics", "")
			return strings.Contains(metrics, `{file="node certificate"} `+value) && strings.Contains(metrics, `{file="gateway certificate"} `+value)
		})
	}
	awaitFailed("0")
	require.NoError(t, os.Truncate(filepath.Join(dir, "ca.pem"), 0))
	awaitFailed("1")
	agent.await(t, "--site-tls-ca: ")
	issueCertificates(t, dir, "n1", "fra.n1")
	awaitFailed("0")
}
