package archive

import (
	"bufio"
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/clatter-go/clatter/node/internal/backupfile"
)

// An encrypted backup is
//
//	EncryptedMagic | salt | key check | CRC32 of these | chunks
//
// HKDF-SHA256 derives the AES-256-GCM key and the key check from the user's key and the salt. The nonce
// of a chunk is its number. All chunks but the last are full, and the last is shorter, so a file that
// is cut off or extended fails to authenticate. The CRC tells a damaged header from a wrong key.
const (
	saltBytes  = 32
	checkBytes = 8
	chunkBytes = 64 << 10
)

// ErrDamaged marks an error that is the fault of the stored bytes.
var ErrDamaged = errors.New("it is damaged")

// ErrKey reports an encrypted backup that none of the keys opens.
var ErrKey = errors.New("it is encrypted with a key that was not given; add that key to Backups.KeyFile (--backup-key-file)")

// chunkCipher is the cipher of one file, and its position.
type chunkCipher struct {
	aead   cipher.AEAD
	chunks uint64
}

func (c *chunkCipher) nextNonce() []byte {
	c.chunks++
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), c.chunks)
}

func derive(key, salt []byte) (c chunkCipher, check []byte, err error) {
	derived, err := hkdf.Key(sha256.New, key, salt, backupfile.EncryptedMagic, checkBytes+32)
	if err != nil {
		return c, nil, err
	}
	block, err := aes.NewCipher(derived[checkBytes:])
	if err != nil {
		return c, nil, err
	}
	c.aead, err = cipher.NewGCM(block)
	return c, derived[:checkBytes], err
}

// Encrypt returns a writer that encrypts to w. Close writes the last chunk.
func Encrypt(w io.Writer, key []byte) (io.WriteCloser, error) {
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // never fails
	c, check, err := derive(key, salt)
	if err != nil {
		return nil, err
	}
	head := slices.Concat([]byte(backupfile.EncryptedMagic), salt, check)
	_, err = w.Write(binary.BigEndian.AppendUint32(head, crc32.ChecksumIEEE(head)))
	return &encrypter{chunkCipher: c, to: w}, err
}

type encrypter struct {
	chunkCipher
	to    io.Writer
	chunk []byte
}

func (e *encrypter) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		part := min(len(b)-n, chunkBytes-len(e.chunk))
		e.chunk = append(e.chunk, b[n:n+part]...)
		n += part
		if len(e.chunk) == chunkBytes {
			err = e.flush()
		}
	}
	return n, err
}

func (e *encrypter) Close() error { return e.flush() }

func (e *encrypter) flush() error {
	sealed := e.aead.Seal(e.chunk[:0], e.nextNonce(), e.chunk, nil)
	e.chunk = sealed[:0]
	_, err := e.to.Write(sealed)
	return err
}

// Decrypt returns the plain text of r, or all of r if it is not encrypted. Its errors and those of the
// reader are ErrKey, ErrDamaged, or those of r.
func Decrypt(r io.Reader, keys [][]byte) (io.Reader, error) {
	const checkAt, sumAt = len(backupfile.EncryptedMagic) + saltBytes, len(backupfile.EncryptedMagic) + saltBytes + checkBytes
	in := bufio.NewReader(r)
	head, err := in.Peek(sumAt + crc32.Size)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, err
	case !bytes.HasPrefix(head, []byte(backupfile.EncryptedMagic)):
		return in, nil
	case err != nil || crc32.ChecksumIEEE(head[:sumAt]) != binary.BigEndian.Uint32(head[sumAt:]):
		return nil, fmt.Errorf("%w: its encryption header is truncated or changed", ErrDamaged)
	}
	for _, key := range keys {
		c, check, err := derive(key, head[len(backupfile.EncryptedMagic):checkAt])
		if err != nil {
			return nil, err
		}
		if bytes.Equal(check, head[checkAt:sumAt]) {
			_, err = in.Discard(len(head))
			return &decrypter{chunkCipher: c, from: in, chunk: make([]byte, chunkBytes+c.aead.Overhead())}, err
		}
	}
	return nil, ErrKey
}

type decrypter struct {
	chunkCipher
	from         io.Reader
	chunk, plain []byte
	err          error // returned once plain is used up
}

func (d *decrypter) Read(b []byte) (int, error) {
	if len(d.plain) == 0 && d.err == nil {
		d.plain, d.err = d.next()
	}
	if len(d.plain) == 0 {
		return 0, d.err
	}
	n := copy(b, d.plain)
	d.plain = d.plain[n:]
	return n, nil
}

func (d *decrypter) next() ([]byte, error) {
	n, end := io.ReadFull(d.from, d.chunk)
	if errors.Is(end, io.ErrUnexpectedEOF) {
		end = io.EOF
	}
	if end != nil && !errors.Is(end, io.EOF) {
		return nil, end
	}
	plain, err := d.aead.Open(d.chunk[:0], d.nextNonce(), d.chunk[:n], nil)
	if err != nil {
		return nil, fmt.Errorf("%w: encrypted chunk %d is truncated, changed or followed by other data", ErrDamaged, d.chunks)
	}
	return plain, end
}
