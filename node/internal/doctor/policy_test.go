package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDoctorComparesPolicies(t *testing.T) {
	t.Parallel()
	for policies, want := range map[[4]string]string{
		{"none", "none", "none", ""}:             "",
		{"p", "p", "", ""}:                       "",
		{"function", "function", "function", ""}: "",
		{"p", "p", "p", "none"}:                  "warning policy_missing: d is running without the policy of a, b, c.",
		{"function", "none", "function", ""}:     "error policy_missing: b is voting or a standby without the policy of a, c.",
		{"p", "q", "p", ""}:                      "warning policy_differs: The nodes have 2 different policies, so a permission depends on which node is asked: a, c with p; b with q.",
		{"p", "p", "p", "function"}:              "note policy_function: d is running with an AuthorizeFunc",
	} {
		e := healthyExamination()
		for i, policy := range policies {
			e.views[i].Policy = policy
		}
		found := e.diagnose()
		if want == "" {
			require.Empty(t, found, policies)
			continue
		}
		require.Len(t, found, 1, policies)
		require.Contains(t, fmt.Sprintf("%s %s: %s", found[0].Severity, found[0].Check, found[0].Problem), want)
	}
}
