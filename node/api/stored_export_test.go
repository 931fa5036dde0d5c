package api

// StoredBytes is a payload as it is stored. It is in this package because the types of other programs
// are given the converted form of a text.
type StoredBytes []byte

func (s StoredBytes) MarshalMsgpack() ([]byte, error) { return s, nil }

func (s *StoredBytes) UnmarshalMsgpack(b []byte) error {
	*s = append(StoredBytes{}, b...)
	return nil
}
