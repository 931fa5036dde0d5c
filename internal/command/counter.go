package command

import "github.com/clatter-go/clatter/internal/codec"

// Add adds to a counter and answers with its new value in N (two's complement).
type Add struct {
	Name  string
	Delta int64
}

func (m *Add) Fields(k *codec.Coder) { k.String(&m.Name); k.Int64(&m.Delta) }

// SwapCounter sets a counter to New if it is Old: OK or Conflict; N is the value after.
type SwapCounter struct {
	Name     string
	Old, New int64
}

func (m *SwapCounter) Fields(k *codec.Coder) { k.String(&m.Name); k.Int64(&m.Old); k.Int64(&m.New) }

// IDBlock reserves Size ids of a name; N is the first.
type IDBlock struct {
	Name string
	Size uint64
}

func (m *IDBlock) Fields(k *codec.Coder) { k.String(&m.Name); k.Uint64(&m.Size) }
