package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/node/api"
)

func TestTheErrorForAWrongTypeNamesFieldsButNoKeyOfAMap(t *testing.T) {
	type login struct {
		Count int `json:"count"`
	}
	type accounts struct {
		Recent []*login         `json:"recent"`
		ByMail map[string]login `json:"by_mail"`
		ByID   map[int]login
	}
	for doc, path := range map[string]string{
		`{"recent":[{},{"count":"x"}]}`:                   `".recent.count"`,
		`{"by_mail":{"alice@example.com":{"count":"x"}}}`: `".by_mail"`,
		`{"ByID":{"alice":{}}}`:                           `".ByID"`,
	} {
		err := new(api.JSON[accounts]).UnmarshalMsgpack(wire.KeepWrappedJSON([]byte(doc), 1<<10))
		require.ErrorContains(t, err, path)
		require.NotContains(t, err.Error(), "alice")
	}
}
