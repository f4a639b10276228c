package health

// StoreAccess is what a node knows about its access to tiered storage. It is empty while nothing is in
// doubt.
type StoreAccess string

// The values of StoreAccess.
const (
	StoreLacking   StoreAccess = "lacking"
	StoreConfirmed StoreAccess = "confirmed" // by repeated reads, up to now
)

// A StoreTrial is a node's result of a request that fails on some node.
type StoreTrial struct {
	Object string      `json:"object,omitempty"` // that is read; empty for a write
	Access StoreAccess `json:"access,omitempty"`
	Asks   bool        `json:"asks,omitempty"` // the other nodes should try it too
}
