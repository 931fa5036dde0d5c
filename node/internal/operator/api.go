package operator

// The kinds of an [APIProblem].
const (
	APIUnauthenticated = "unauthenticated"
	APILimit           = "limit"
	APIExpired         = "expired"
)

// APIProblem is something that has recently happened to a caller of a node's API.
type APIProblem struct {
	Kind  string `json:"kind"`
	Total uint64 `json:"total"` // since the node started
	Last  string `json:"last"`
}
