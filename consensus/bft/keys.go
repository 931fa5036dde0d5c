package bft

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/textfile"
)

const generateHint = "make one with: openssl genpkey -algorithm ed25519"

// FormatKey returns a private key as PKCS #8 in PEM, which is also what OpenSSL writes.
func FormatKey(key ed25519.PrivateKey) ([]byte, error) {
	if err := wire.CheckPrivate(key); err != nil {
		return nil, &KeyError{err.Error()}
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, &KeyError{err.Error()}
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// ReadKey reads a file with [ParseKey].
func ReadKey(path string) (ed25519.PrivateKey, error) {
	file, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read the key: %w", err)
	}
	key, err := ParseKey(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", display.Text(path), err)
	}
	return key, nil
}

// ParseKey reads what [FormatKey] wrote. Any error is a *[KeyError].
func ParseKey(file []byte) (ed25519.PrivateKey, error) {
	lines, err := textfile.Lines(file)
	if err != nil {
		return nil, &KeyError{err.Error()}
	}

	// Not pem.Decode: a key that has passed through an environment variable may have lost its line
	// breaks, or have them as \n.
	text := strings.ReplaceAll(strings.Join(lines, "\n"), `\n`, "\n")
	const begin, end = "-----BEGIN PRIVATE KEY-----", "-----END PRIVATE KEY-----"
	_, body, begun := strings.Cut(text, begin)
	body, rest, ended := strings.Cut(body, end)
	switch {
	case !begun && strings.Contains(text, "PUBLIC KEY"):
		return nil, &KeyError{"this is a public key, but the private key is needed"}
	case !begun && strings.Contains(text, "ENCRYPTED"):
		return nil, &KeyError{"the key is encrypted: decrypt it with openssl pkey"}
	case !begun:
		return nil, &KeyError{"there is no line " + begin + ": " + generateHint}
	case !ended:
		return nil, &KeyError{"the key is truncated: there is no line " + end}
	case strings.Contains(rest, begin):
		return nil, &KeyError{"there are several private keys: keep one"}
	}

	der, err := base64.StdEncoding.DecodeString(strings.Join(strings.FieldsFunc(body, textfile.IsPadding), ""))
	if err != nil {
		return nil, &KeyError{"the key is damaged: it is not valid base64"}
	}
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, &KeyError{"the key is damaged: it is not valid PKCS #8"}
	}

	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, &KeyError{"it is not an Ed25519 key: " + generateHint}
	}

	return key, nil
}

// FormatPublicKey returns a public key in base64, as it appears in a charter file.
func FormatPublicKey(key ed25519.PublicKey) string { return base64.StdEncoding.EncodeToString(key) }

// ParsePublicKey reads a public key in base64 or hex, or the output of "openssl pkey -pubout". It
// refuses weak keys. Any error is a *[KeyError].
func ParsePublicKey(text string) (ed25519.PublicKey, error) {
	key, err := parsePublic(text)
	if err != nil {
		return nil, err
	}
	return key, nil
}

func parsePublic(text string) (ed25519.PublicKey, *KeyError) {
	text = strings.NewReplacer("-----BEGIN PUBLIC KEY-----", "", "-----END PUBLIC KEY-----", "").Replace(text)
	text = strings.Join(strings.FieldsFunc(text, textfile.IsPadding), "")
	key, err := hex.DecodeString(text)
	if err != nil {
		key, err = base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(text, "=")))
	}
	if _, notPrivate := x509.ParsePKCS8PrivateKey(key); notPrivate == nil || strings.Contains(text, "PRIVATEKEY") {
		return nil, &KeyError{"this is a private key, which must stay secret: use its public key"}
	}
	if err != nil {
		return nil, &KeyError{"the public key is neither base64 nor hex"}
	}
	if parsed, err := x509.ParsePKIXPublicKey(key); err == nil {
		var ok bool
		if key, ok = parsed.(ed25519.PublicKey); !ok {
			return nil, &KeyError{"it is not an Ed25519 key: " + generateHint}
		}
	}
	if err := wire.CheckPublic(key); err != nil {
		return nil, &KeyError{err.Error()}
	}
	return key, nil
}
