package placeholder

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestUnexpandedTextIsRecognized(t *testing.T) {
	for _, text := range []string{
		"${CLATTER_SECRET}", "${CLATTER_SECRET:-change-me}", "${var.cluster_secret}", "${{ secrets.CLATTER }}", "$${CLATTER_SECRET}", `\${CLATTER_SECRET}`,
		"$CLATTER_CLUSTER_SECRET", "$K8S_CLUSTER_SECRET", "$CLATTERSECRETKEY", "$clatter_cluster_secret", "$env:CLATTER_SECRET",
		"$(CLATTER_SECRET)", "$$(CLATTER_SECRET)", "$(cat /run/secrets/clatter)", "`openssl rand -hex 32`",
		"%CLATTER_SECRET%", "%CLATTER_SECRET_2%", "%Clatter_Secret%", "!CLATTER_SECRET!",
		"{{ .Values.clusterSecret }}", "{{clatter_secret}}", "{% secret 'clatter' %}", "<%= ENV['SECRET'] %>", "((clatter-secret))",
		"<your secret here>", "<CLATTER_SECRET_2>", "<path:secret/data/app#clatter>", "{CLATTER_SECRET}", "#{CLATTER_SECRET}#", "%(ENV_CLATTER_SECRET)s",
		"@CLATTER_SECRET@", "__CLATTER_SECRET__",
		`"${CLATTER_SECRET}"`, "'$(CLATTER_SECRET)'\r\n", " ${CLATTER_SECRET}\n",
		"prod-${CLATTER_SECRET}", "$(APP_NAME)-$(APP_SECRET)-1", "shop-{{ .Values.secret }}", "shop:$CLATTER_SECRET", "%APP_NAME%-%APP_SECRET%",
	} {
		assert.True(t, Is(text), text)
	}
}

func TestRealSecretsAreNotPlaceholders(t *testing.T) {
	for _, text := range []string{
		"", "correct horse battery staple", "$2b$12$abcdefghijklmnopqrstuv", "$argon2id$v=19$m=65536$c29tZXNhbHQ", "$k9Lq2xZ7vB4nR8tW1", "$MySecretPassword123",
		"k9$Lq2${xZ7}vB4nR8", "k9$(Lq2)xZ7vB4nR8tW", "%a8Fk29dLq0Zx7Pw3%", "%C3%A4%C3%B6%C3%BC", "$ABCDEF0123456789ABCDEF", "__a8Fk29dLq0Zx7Pw3__",
		"{AF2504E0-4F89-11D3-9A0C-0305E82C3301}", "CLATTER_SECRET_OF_THE_SHOP", "9f86d081884c7d659a2feaa0c55ad015-${APP_ENV}",
	} {
		assert.False(t, Is(text), text)
	}
	random, secret := rand.New(rand.NewPCG(1, 2)), make([]byte, minSecret)
	for range 10_000 {
		for i := range secret {
			secret[i] = byte('!' + random.IntN('~'-'!'+1))
		}
		secret[random.IntN(len(secret))] = '$'
		require.False(t, Is(string(secret)), string(secret))
	}
}
