package health

// StoreAccess is what a node knows about its access to tiered storage. It is empty while nothing is in
// doubt, and from earlier versions.
type StoreAccess string

// The values of StoreAccess.
const (
	StoreLacking   StoreAccess = "lacking"
	StoreConfirmed StoreAccess = "confirmed" // by repeated reads, up to now
)
