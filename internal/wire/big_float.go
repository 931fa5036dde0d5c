package wire

import (
	"fmt"
	"math/big"
	"reflect"
)

var bigFloatType = reflect.TypeFor[big.Float]()

// decodedPrecision is the number of bits to which a new big.Float rounds the text that it reads.
const decodedPrecision = 64

// checkPrecision refuses v if it is a big.Float that would be rounded.
func checkPrecision(v reflect.Value) error {
	if v.Type() != bigFloatType || !v.CanInterface() {
		return nil
	}
	if f, _ := reflect.TypeAssert[big.Float](v); f.MinPrec() > decodedPrecision {
		return fmt.Errorf("a big.Float of %d bits would be rounded to %d: send it as a *big.Rat, or %w",
			f.MinPrec(), decodedPrecision, errLossyValue)
	}
	return nil
}
