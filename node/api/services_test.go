package api

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
)

// The checks are only built, and never run.
func TestChecksAreLimitedToAllowedAddresses(t *testing.T) {
	h := &Handler{cfg: Config{CheckNetworks: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/28")}}}
	for _, test := range []struct {
		caller, target string
		want           error
	}{
		{"", "localhost:1", nil},
		{"", "http://[::1]:1/ok", nil},
		{"web", "192.0.2.1:1", nil},
		{"web", "localhost:1", consensus.ErrDenied},
		{"", "192.0.2.99:1", consensus.ErrDenied},
		{"", "http://192.0.2.1@192.0.2.99/", consensus.ErrDenied},
		{"", "http://db.example/", consensus.ErrInvalid},
		{"web", ":1", consensus.ErrInvalid},
	} {
		req := &pb.RegisterServiceRequest_Check{Target: &pb.RegisterServiceRequest_Check_Tcp{Tcp: test.target}}
		if strings.HasPrefix(test.target, "http") {
			req.Target = &pb.RegisterServiceRequest_Check_Http{Http: test.target}
		}
		_, err := h.healthCheck(&caller{Name: test.caller}, req)
		require.ErrorIs(t, err, test.want, test.target)
	}
}
