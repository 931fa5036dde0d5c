package bft_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

type guard struct{ of lease.Guard }

func (g guard) Guard() consensus.Guard { return g.of.Public() }

func TestOnlyACurrentHoldOfOnesOwnIsCertified(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, r *rig) {
		r.lie(server.Faults{FalseAnswers: true})
		alice, bob := r.dial("alice"), r.dial("bob")
		h, err := alice.Mutex("shared/x").Lock(r.ctx)
		require.NoError(t, err)
		l, err := alice.Election("shared/x").Campaign(r.ctx, nil)
		require.NoError(t, err)
		for i, held := range []consensus.Guarded{h, l} {
			cert, err := alice.Certify(r.ctx, held)
			require.NoError(t, err)
			got, err := r.charter.Verify(cert)
			require.NoError(t, err)
			require.Equal(t, bft.Grant{Name: "shared/x", Election: i == 1, Token: 1, Holder: r.charter.Members[0]}, got)
		}

		for _, other := range []consensus.Guarded{nil, (*lock.Hold)(nil), h} {
			_, err = bob.Certify(r.ctx, other)
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
		stolen := guard{lease.GuardOf(h.Guard())}
		bobs, err := bob.Session(r.ctx, testTTL)
		require.NoError(t, err)
		stolen.of.Session = (*lease.Session)(bobs)
		_, err = bob.Certify(r.ctx, stolen)
		require.ErrorIs(t, err, bft.ErrDenied)

		inflated, old := guard{lease.GuardOf(h.Guard())}, guard{lease.GuardOf(h.Guard())}
		inflated.of.Token += 1000
		_, err = alice.Certify(r.ctx, inflated)
		require.ErrorIs(t, err, lock.ErrLost)
		require.NoError(t, h.Unlock(r.ctx))
		_, err = alice.Certify(r.ctx, old)
		require.ErrorIs(t, err, lock.ErrLost)
	})
}

var aGrant = wire.Grant{Name: "shared/m", Token: 7, Holder: wire.KeyOf(publicOf("alice"))}

func certificate(kind wire.Kind, cluster string, g wire.Grant, signers ...string) *wire.Certificate {
	cert := &wire.Certificate{Cluster: cluster, Grant: g}
	for _, name := range signers {
		s, _ := wire.Open(wire.Sign(kind, cluster, keyOf(name), g.Encode())) // it is well-formed
		cert.Signatures = append(cert.Signatures, s.Signature)
	}
	return cert
}

func TestForgedTruncatedAndForeignCertificatesAreRefused(t *testing.T) {
	testsize.Large(t)
	for _, c := range []bft.Charter{charterOf(4), charterOf(7)} {
		enough := []string{"r0", "r1", "r2"}[:c.Faults()+1]
		liars := slices.Clip(enough[:c.Faults()])
		good := certificate(wire.KindGrant, c.Name, aGrant, enough...).Encode()
		_, err := c.Verify(good)
		require.NoError(t, err)

		relabelled := certificate(wire.KindGrant, "other", aGrant, enough...)
		relabelled.Cluster = c.Name
		stranger := aGrant
		stranger.Holder = wire.KeyOf(publicOf("mallory"))
		for name, cert := range map[string]*wire.Certificate{
			"f signatures":         certificate(wire.KindGrant, c.Name, aGrant, liars...),
			"one of them twice":    certificate(wire.KindGrant, c.Name, aGrant, append(liars, "r0")...),
			"and a member's":       certificate(wire.KindGrant, c.Name, aGrant, append(liars, "alice")...),
			"and a stranger's":     certificate(wire.KindGrant, c.Name, aGrant, append(liars, "mallory")...),
			"signed as letters":    certificate(wire.KindLetter, c.Name, aGrant, enough...),
			"another cluster":      certificate(wire.KindGrant, "other", aGrant, enough...),
			"relabelled as ours":   relabelled,
			"holder is not listed": certificate(wire.KindGrant, c.Name, stranger, enough...),
		} {
			_, err := c.Verify(cert.Encode())
			assert.ErrorIs(t, err, bft.ErrCertificate, name)
		}
		for i := range good {
			changed := slices.Clone(good)
			changed[i] ^= 1
			for _, bad := range [][]byte{good[:i], changed} {
				_, err := c.Verify(bad)
				require.ErrorAs(t, err, new(*bft.CertificateError), "byte %d", i)
			}
		}
		_, err = c.Verify(append(good, 0))
		require.ErrorIs(t, err, bft.ErrCertificate)
		_, err = bft.Charter{Name: c.Name, Version: 1, Replicas: c.Replicas[:1], Members: c.Members}.Verify(good)
		require.ErrorIs(t, err, bft.ErrCharter, "a charter of one replica would need one signature")
	}
}

func FuzzVerify(f *testing.F) {
	c := charterOf(4)
	f.Add(certificate(wire.KindGrant, c.Name, aGrant, "r0", "r1").Encode())
	f.Add(certificate(wire.KindGrant, c.Name, aGrant, "r0", "r0", "alice").Encode())
	f.Fuzz(func(t *testing.T, cert []byte) {
		if g, err := c.Verify(cert); err != nil {
			require.ErrorIs(t, err, bft.ErrCertificate)
		} else {
			require.Equal(t, bft.Grant{Name: aGrant.Name, Token: 7, Holder: c.Members[0]}, g)
		}
	})
}
