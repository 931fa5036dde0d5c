package node

import (
	"crypto/x509"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThePolicyDigestIgnoresOrderAndSpelling(t *testing.T) {
	a := Policy{{Nodes: []string{"core"}, Vote: true}, {Nodes: []string{"a", "b"}, Write: []string{"x/", "y/"}, Sites: []string{"nyc"}}}
	b := Policy{{Nodes: []string{"b ", "a"}, Write: []string{"y/", "x/", "x/"}, Sites: []string{"NYC"}, Read: []string{}}, a[0]}
	require.Equal(t, a.digest(), b.digest())
	require.Equal(t, "6e14f482dd25", a.digest(), "nodes of different releases must agree")
}

func TestEveryFieldOfARoleChangesThePolicyDigest(t *testing.T) {
	seen := map[string]string{Policy{{}}.digest(): "no field"}
	for field := range reflect.TypeFor[Role]().Fields() {
		var r Role
		switch v := reflect.ValueOf(&r).Elem().FieldByIndex(field.Index); {
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.Kind() == reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		default:
			r.Match = func(*x509.Certificate) bool { return true }
		}
		digest := Policy{r}.digest()
		require.Empty(t, seen[digest], "add %s to Policy.digest", field.Name)
		seen[digest] = field.Name
	}
}
