package placeholder

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCommentsAreRecognized(t *testing.T) {
	for _, text := range []string{
		"# required, the same on all three hosts", "   # required\r\n", "#required, see the wiki", "#\trequired", "## 32 random bytes",
		"#  openssl rand -hex 32 | tee secret", "# 🔑 required", `"" # required`, "''#required", "#change-me-before-use", "#REPLACE_WITH_SECRET",
		"#三台主机必须相同",
	} {
		assert.True(t, IsComment(text), text)
	}
}

func TestRandomSecretsThatBeginWithAHashAreNoComments(t *testing.T) {
	for _, text := range []string{"", "#9f86d081884c7d659a2feaa0c55ad015\n", "#kqzvhwplxmtrbndg", "#aB-cD_eF-gH_iJ-kL", "9f86d081884c7d65 # a note"} {
		assert.False(t, IsComment(text), text)
	}

	random := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		password, raw := []byte("#"), []byte("#")
		for len(password) < minSecret {
			password = append(password, byte('!'+random.IntN('~'-'!'+1)))
			raw = append(raw, byte(random.Uint32()), byte(random.Uint32()))
		}
		require.False(t, IsComment(string(password)), "%q", password)
		require.False(t, IsComment(string(raw)), "%q", raw)
	}
}
