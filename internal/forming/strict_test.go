package forming_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/forming"
)

func TestASuccessorOutwaitsALeaseFromTheLastMomentOfAStrictClaim(t *testing.T) {
	const lease = 22 * time.Second
	// The clock of the strict group runs 10 % slower than that of its successor.
	claim := forming.Claim{Held: true, Strict: true, Lease: lease, Silent: forming.ClaimValidity*10/9 + lease}
	_, err := forming.Decide(forming.Evidence{Claim: &claim})
	require.ErrorAs(t, err, new(*forming.Wait))

	claim.Silent = forming.ClaimSilence + lease
	_, err = forming.Decide(forming.Evidence{Claim: &claim})
	require.NoError(t, err)
}
