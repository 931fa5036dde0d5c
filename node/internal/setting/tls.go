package setting

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/internal/textfile"
)

// TLSFiles are the paths of the PEM files of an authority, a certificate and its key.
type TLSFiles struct{ CA, Cert, Key string }

// Load reads the files, or returns nil if none is set. names has the flags or variables, for errors.
func (f TLSFiles) Load(names TLSFiles) (*tls.Config, error) {
	if f.CA == "" && f.Cert == "" && f.Key == "" {
		return nil, nil
	}
	if f.CA == "" || f.Cert == "" || f.Key == "" {
		return nil, fmt.Errorf("%s, %s and %s are needed together", names.CA, names.Cert, names.Key)
	}
	authority, caErr := readPEM(names.CA, f.CA)
	chain, certErr := readPEM(names.Cert, f.Cert)
	key, keyErr := readPEM(names.Key, f.Key)
	if err := errors.Join(caErr, certErr, keyErr); err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("%s: %s holds no certificate", names.CA, f.CA)
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err == nil {
		pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0]) // GODEBUG can leave it unset
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s and %s %s: %w", names.Cert, f.Cert, names.Key, f.Key, err)
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots}, nil
}

// readPEM reads a PEM file in any Unicode encoding, with any line endings and indentation.
func readPEM(name, path string) ([]byte, error) {
	file, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(file) == 0 {
		return nil, fmt.Errorf("%s: %s is empty", name, path)
	}
	lines, err := textfile.Lines(file)
	text := strings.Join(lines, "\n") + "\n"
	if err != nil || !strings.Contains(text, "-----BEGIN ") {
		return nil, fmt.Errorf("%s: %s is not a PEM file: convert DER or PKCS #12 with openssl first", name, path)
	}
	return []byte(text), nil
}
