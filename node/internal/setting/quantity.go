package setting

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/node/internal/sizing"
)

// quantity matches a number and its unit in lower case. Commas count only between groups of three
// digits, so that "1,5G" is not read as 15.
var quantity = regexp.MustCompile(`^((?:[1-9]\d{0,2}(?:[,_ ]\d{3})+|\d+)(?:\.\d+)?(?:e\d+)?) *(?:([kmgt])(i?))?b?$`)

// ambiguous matches a separator that marks thousands in some countries and decimals in others. A
// comma is in doubt only before a unit or an exponent, where a fraction makes sense.
var ambiguous = regexp.MustCompile(`^[1-9]\d{0,2}(\.\d{3}(\D|$)|,\d{3} *[ekmgt])`)

// Quantity reads a count or a size. Its errors complete the sentence "The text is".
func Quantity(text string) (int64, error) {
	parts := quantity.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text)))
	if parts == nil {
		return 0, errors.New("not a positive number: write it like 2000000, 2M or 512MiB")
	}
	if ambiguous.MatchString(parts[0]) {
		return 0, errors.New("not clear, because its separator may mark thousands or decimals: write the number without one, like 100000 or 1536MiB")
	}
	value, err := strconv.ParseFloat(strings.NewReplacer(",", "", "_", "", " ", "").Replace(parts[1]), 64)
	if parts[2] != "" {
		base := 1000.0
		if parts[3] != "" {
			base = 1024
		}
		value = math.Round(value * math.Pow(base, float64(1+strings.Index("kmgt", parts[2]))))
	}
	if err != nil || value < 1 || value > 1<<53 || value != math.Trunc(value) {
		return 0, errors.New("not a whole number from 1 to 2^53")
	}
	return int64(value), nil
}

// MemoryBytes reads a value of the limit memory_bytes, or 0 for none.
func MemoryBytes(text string) (int64, error) {
	if strings.TrimSpace(text) == "0" {
		return 0, nil
	}
	n, err := Quantity(text)
	if err == nil && n < sizing.Minimum {
		return 0, fmt.Errorf("that is only %d bytes: use at least %s, with a unit as in 150MiB or 1GB", n, sizing.Format(sizing.Minimum))
	}
	return n, err
}
