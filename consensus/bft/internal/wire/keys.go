package wire

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/big"
	"slices"
)

// The prime and the constant d of edwards25519 (RFC 8032, section 5.1).
var (
	one    = big.NewInt(1)
	prime  = new(big.Int).Sub(new(big.Int).Lsh(one, 255), big.NewInt(19))
	curveD = mul(big.NewInt(-121665), new(big.Int).ModInverse(big.NewInt(121666), prime))
)

func mul(a, b *big.Int) *big.Int { z := new(big.Int).Mul(a, b); return z.Mod(z, prime) }
func add(a, b *big.Int) *big.Int { z := new(big.Int).Add(a, b); return z.Mod(z, prime) }

// CheckPublic refuses a key that is not the canonical encoding of a point, or whose point has small
// order. Anybody can forge signatures for the latter, and crypto/ed25519 accepts them.
func CheckPublic(key ed25519.PublicKey) error {
	if len(key) != ed25519.PublicKeySize {
		return fmt.Errorf("an Ed25519 public key has %d bytes, not %d", ed25519.PublicKeySize, len(key))
	}
	b := slices.Clone(key)
	slices.Reverse(b)
	b[0] &= 0x7f // the sign of x
	y := new(big.Int).SetBytes(b)
	if y.Cmp(prime) >= 0 {
		return errors.New("the key is not in canonical form")
	}
	// x² = u/v. The points of order 1 and 2 have u = 0, those of order 4 have y = 0, and those of
	// order 8 have x² = -y².
	y2 := mul(y, y)
	u, v := add(y2, big.NewInt(-1)), add(mul(curveD, y2), one)
	if u.Sign() == 0 || y.Sign() == 0 || add(u, mul(y2, v)).Sign() == 0 {
		return errors.New("the key is weak (a point of small order), so anybody could sign for it")
	}
	if big.Jacobi(mul(u, v), prime) != 1 {
		return errors.New("the key is not a point of the Ed25519 curve")
	}
	return nil
}

// CheckPrivate refuses a key that would make crypto/ed25519 panic or sign wrongly.
func CheckPrivate(key ed25519.PrivateKey) error {
	if len(key) != ed25519.PrivateKeySize {
		return fmt.Errorf("an Ed25519 private key has %d bytes, not %d", ed25519.PrivateKeySize, len(key))
	}
	if !key.Equal(ed25519.NewKeyFromSeed(key.Seed())) {
		return errors.New("the public half of the key does not belong to its private half")
	}
	return nil
}
