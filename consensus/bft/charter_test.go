package bft_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
)

func TestAnInvalidCharterNamesItsFault(t *testing.T) {
	require.NoError(t, charterOf(13).Validate())
	for want, change := range map[string]func(*bft.Charter){
		`cluster ""`:                   func(c *bft.Charter) { c.Name = "" },
		"the version is 0":             func(c *bft.Charter) { c.Version = 0 },
		"3 replicas":                   func(c *bft.Charter) { c.Replicas = c.Replicas[:3] },
		"14 replicas":                  func(c *bft.Charter) { c.Replicas = charterOf(14).Replicas },
		"1001 members":                 func(c *bft.Charter) { c.Members = make([]bft.Member, 1001) },
		"the longest hold is -1s":      func(c *bft.Charter) { c.MaxHold = -time.Second },
		"the longest hold is 60ns":     func(c *bft.Charter) { c.MaxHold = 60 },
		`member "a\nb": a name has`:    func(c *bft.Charter) { c.Members[0].Name = "a\nb" },
		`same name as member "alice"`:  func(c *bft.Charter) { c.Members[1].Name = "Alice" },
		`same key as replica "r0"`:     func(c *bft.Charter) { c.Replicas[1].Key = c.Replicas[0].Key },
		`same key as replica "r1"`:     func(c *bft.Charter) { c.Members[1].Key = c.Replicas[1].Key },
		`same key as member "alice"`:   func(c *bft.Charter) { c.Members[1].Key = c.Members[0].Key },
		"32 bytes, not 0":              func(c *bft.Charter) { c.Replicas[0].Key = nil },
		"weak":                         func(c *bft.Charter) { c.Members[0].Key = make([]byte, 32) },
		`same address as replica "r0"`: func(c *bft.Charter) { c.Replicas[1].PeerAddr = "R0.test:01" },
		`"0.0.0.0:1" cannot be dialed`: func(c *bft.Charter) { c.Replicas[1].Addr = "0.0.0.0:1" },
		`"[::]:1" cannot be dialed`:    func(c *bft.Charter) { c.Replicas[1].PeerAddr = "[::]:1" },
		"for addr and peer":            func(c *bft.Charter) { c.Replicas[1].PeerAddr = c.Replicas[1].Addr },
		`"r0" is listed twice`:         func(c *bft.Charter) { c.Replicas[1].Name = "r0" },
		`address ":1"`:                 func(c *bft.Charter) { c.Replicas[1].Addr = ":1" },
		`address "tcp://h:1"`:          func(c *bft.Charter) { c.Replicas[1].Addr = "tcp://h:1" },
		`address "h:65536"`:            func(c *bft.Charter) { c.Replicas[1].Addr = "h:65536" },
		"at most 64 prefixes":          func(c *bft.Charter) { c.Members[0].Read = make([]string, 65) },
		"without control characters":   func(c *bft.Charter) { c.Members[0].Write = []string{"a\r"} },
		"use fewer or shorter prefixes": func(c *bft.Charter) {
			for i := range 30 {
				c.Members = append(c.Members, bft.Member{Name: fmt.Sprint(i), Key: publicOf(fmt.Sprint(i)), Read: slices.Repeat([]string{strings.Repeat("x", 256)}, 64)})
			}
		},
	} {
		c := charterOf(4)
		change(&c)
		assert.ErrorAs(t, c.Validate(), new(*bft.CharterError), want)
		assert.ErrorContains(t, c.Validate(), want)
	}
}

func TestWeakKeysAreRefused(t *testing.T) {
	for _, y := range []string{
		"0100000000000000000000000000000000000000000000000000000000000000", // order 1
		"ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f", // order 2
		"0000000000000000000000000000000000000000000000000000000000000000", // order 4
		"c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a", // order 8
		"26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05", // order 8
		"edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f", // order 4, as y+p
		"eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f", // order 1, as y+p
		"0200000000000000000000000000000000000000000000000000000000000000", // not on the curve
	} {
		key, err := hex.DecodeString(y)
		require.NoError(t, err)
		for range 2 {
			_, err := bft.ParsePublicKey(bft.FormatPublicKey(key))
			assert.ErrorIs(t, err, bft.ErrKey, "%x", key)
			key[31] ^= 0x80
		}
	}
	for i := range 100 {
		_, err := bft.ParsePublicKey(bft.FormatPublicKey(publicOf(fmt.Sprint(i))))
		require.NoError(t, err)
	}
}

// asSaved returns a text as editors and shells save it.
func asSaved(text string) map[string]string {
	var wide []byte
	for _, u := range utf16.Encode([]rune("\ufeff" + text)) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	return map[string]string{
		"plain": text, "BOM": "\ufeff" + text, "UTF-16": string(wide), "no final newline": strings.TrimSpace(text),
		"CRLF": strings.ReplaceAll(text, "\n", "\r\n"), "indented": strings.ReplaceAll(text, "\n", " \n\t"), "comment": "# ours\n\n" + text,
	}
}

func TestACharterFileIsReadAsPeopleWriteIt(t *testing.T) {
	c := charterOf(4)
	c.MaxHold = 90 * time.Second
	c.Replicas[0].Addr = "[::1]:7001"
	c.Members[0].Read = []string{"", "a b/", `"#=,*`, ":x", "größe/", "\u200b"}
	text := string(c.Format())
	files := asSaved(text)
	files["typed"] = strings.NewReplacer("cluster ", "Cluster: ", "version ", "VERSION = ", "max-hold 1m30s", "max_hold 90s # why", " key=", "\tKey = ", "member bob", `member "bob"`).Replace(text)
	files["hex"] = strings.Replace(text, bft.FormatPublicKey(c.Members[0].Key), hex.EncodeToString(c.Members[0].Key), 1)
	lines := strings.Split(text, "\n")
	slices.Reverse(lines)
	files["reordered"] = strings.Join(lines, "\n")
	for name, file := range files {
		path := filepath.Join(t.TempDir(), "charter")
		require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
		got, err := bft.ReadCharter(path)
		require.NoError(t, err, name)
		require.Equal(t, c.Hash(), got.Hash(), name)
	}
}

func TestAFaultyCharterFileNamesTheLine(t *testing.T) {
	text, key := string(charterOf(4).Format()), " key="+bft.FormatPublicKey(publicOf("dave"))
	for line, want := range map[string]string{
		"member dave" + key + " write=":         `"write" has no value`,
		"member dave" + key + " write= read=a/": "ambiguous",
		"member dave" + key + " write=a/,b/":    "ambiguous",
		"member dave" + key + " write=*":        "ambiguous",
		"member dave" + key + " write=“a/”":     "ambiguous",
		"member dave" + key + ` write="a/`:      "no closing quote",
		"member dave" + key + " write=a/ b/ c/": `unknown attribute "b/"`,
		"member dave" + key + key:               "key is set twice",
		"member dave":                           "key is missing",
		"member dave key=AAAA":                  "32 bytes",
		"member alice" + key:                    "is listed twice",
		"replica r9 addr=h:1" + key:             "peer is missing",
		"version 2":                             "version is set twice",
		"max-hold 60":                           "not a duration",
		strings.Repeat("QUJD", 50):              "is it an approval or a key",
		`{"Name": "test"}`:                      "unknown keyword",
	} {
		_, err := bft.ParseCharter([]byte(text + line))
		var fault *bft.CharterError
		require.ErrorAs(t, err, &fault, line)
		assert.Equal(t, strings.Count(text, "\n")+1, fault.Line, line)
		assert.Contains(t, fault.Reason, want, line)
	}
	_, err := bft.ParseCharter(nil)
	require.ErrorContains(t, err, `there is no "cluster" line`)
}

func TestKeyFilesAreReadAsPeopleSaveThem(t *testing.T) {
	key := keyOf("alice")
	file, err := bft.FormatKey(key)
	require.NoError(t, err)
	files := asSaved(string(file))
	files["one line"], files["escaped"] = strings.ReplaceAll(string(file), "\n", " "), strings.ReplaceAll(string(file), "\n", `\n`)
	for name, file := range files {
		got, err := bft.ParseKey([]byte(file))
		require.NoError(t, err, name)
		require.Equal(t, key, got, name)
	}

	spki, err := x509.MarshalPKIXPublicKey(key.Public())
	require.NoError(t, err)
	public := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: spki})
	for _, text := range []string{string(public), base64.RawURLEncoding.EncodeToString(publicOf("alice")), fmt.Sprintf(" %X\r\n", []byte(publicOf("alice")))} {
		got, err := bft.ParsePublicKey(text)
		require.NoError(t, err, text)
		require.Equal(t, publicOf("alice"), got)
	}
	_, err = bft.ParsePublicKey(string(file))
	require.ErrorContains(t, err, "this is a private key")

	other, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(other)
	require.NoError(t, err)
	for want, file := range map[string][]byte{
		"no line":            nil,
		"truncated":          file[:50],
		"several":            slices.Concat(file, file),
		"damaged":            slices.Delete(slices.Clone(file), 40, 44),
		"this is a public":   public,
		"not an Ed25519 key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}),
	} {
		_, err := bft.ParseKey(file)
		assert.ErrorAs(t, err, new(*bft.KeyError), want)
		assert.ErrorContains(t, err, want)
	}
	_, err = bft.FormatKey(key[:10])
	require.ErrorIs(t, err, bft.ErrKey)
}

func FuzzCharter(f *testing.F) {
	c := charterOf(4)
	binary, err := c.MarshalBinary()
	require.NoError(f, err)
	f.Add(c.Format())
	f.Add(binary)
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := bft.ParseCharter(b)
		if err != nil {
			require.ErrorIs(t, err, bft.ErrCharter)
			err = got.UnmarshalBinary(b)
		}
		if err != nil {
			require.ErrorIs(t, err, bft.ErrCharter)
			return
		}
		again, err := bft.ParseCharter(got.Format())
		require.NoError(t, err)
		require.Equal(t, got.Hash(), again.Hash())
		require.Error(t, c.CheckAmendment(got, b))
	})
}

func FuzzKeys(f *testing.F) {
	file, err := bft.FormatKey(keyOf("alice"))
	require.NoError(f, err)
	f.Add(file)
	f.Add([]byte(bft.FormatPublicKey(publicOf("alice"))))
	f.Fuzz(func(t *testing.T, b []byte) {
		key, err := bft.ParseKey(b)
		if err == nil {
			_, err = bft.FormatKey(key)
			require.NoError(t, err)
		} else {
			require.ErrorIs(t, err, bft.ErrKey)
		}
		if _, err := bft.ParsePublicKey(string(b)); err != nil {
			require.ErrorIs(t, err, bft.ErrKey)
		}
	})
}
