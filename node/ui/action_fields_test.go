package ui

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnActionRefusesAFieldWithTwoValues(t *testing.T) {
	for body, refused := range map[string]bool{
		`{"name": "a", "name": "b"}`:                                true,
		`{"tasks": {"error": "a", "ids": ["d1"], "Error": "b"}}`:    true,
		`{"name": "a", "name": "a", "tasks": {"state": "dead"}}`:    false,
		`{"name": "a", "tasks": {"ids": ["d1", "d2"], "limit": 1}}`: false,
	} {
		_, err := decodeArguments(json.NewDecoder(strings.NewReader(body)))
		require.Equal(t, refused, err != nil, "%s: %v", body, err)
	}
}
