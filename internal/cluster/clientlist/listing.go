package clientlist

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

const (
	// MaxRows bounds a listing, and each node's part of it.
	MaxRows = 1000
	// NotableShare is the share of a pool from which its holder ranks above clients that are only busy.
	NotableShare = 0.05

	softwarePerRow = 3
)

// A Listing is the response to a Query.
type Listing struct {
	Query     Query   `json:"query"`
	Clients   []Row   `json:"clients"` // the most likely cause of trouble first
	More      int     `json:"more"`    // rows beyond MaxRows, counted on each node that has them
	Resources []Usage `json:"resources"`
	Coverage
}

// Coverage says which processes a result is from.
type Coverage struct {
	Nodes   []int32   `json:"nodes"` // that have responded
	Unasked []Unasked `json:"unasked"`
	Gateway string    `json:"gateway,omitempty"` // the address of the standalone gateway that the request went through
	// NodeGateways are the nodes that run a gateway. Its clients count there, and again on the nodes that serve them.
	NodeGateways []int32 `json:"node_gateways,omitempty"`
}

// Unasked is a node whose clients are missing from a result.
type Unasked struct {
	Node  int32  `json:"node"`
	Error string `json:"error"`
}

func (u Unasked) String() string { return fmt.Sprintf("node %d %s", u.Node, u.Error) }

func (c *Coverage) add(other Coverage) {
	c.Nodes = append(c.Nodes, other.Nodes...)
	c.Unasked = append(c.Unasked, other.Unasked...)
	c.Gateway = cmp.Or(c.Gateway, other.Gateway)
	c.NodeGateways = append(c.NodeGateways, other.NodeGateways...)
}

// A Key tells rows apart. With Query.By only one of the first three fields is set.
type Key struct {
	User     string `json:"user"` // the principal; empty without a login
	ClientID string `json:"client_id"`
	Address  string `json:"address"`
	// AtGateway says that the row is from Coverage.Gateway, and not from nodes.
	AtGateway bool `json:"at_gateway"`
}

// A Row is the sum of the clients with one key. Rates and seconds are of the last 30 to 40 s.
type Row struct {
	Key
	Software    []string `json:"software"` // the first few
	Nodes       []int32  `json:"nodes"`
	Connections int      `json:"connections"`

	Requests float64 `json:"requests_per_second"`
	Received float64 `json:"received_bytes_per_second"` // from the client
	Sent     float64 `json:"sent_bytes_per_second"`

	Throttled float64 `json:"throttled_seconds"` // by quotas, summed over its connections
	Waited    float64 `json:"waited_seconds"`    // for resources, summed over its requests
	Waiting   int     `json:"waiting"`           // requests that wait for a resource now

	Holds []Holding `json:"holds"` // the largest share first
	// OwnerShare is the largest share of a resource that its user holds, or its client id and address do.
	OwnerShare float64 `json:"owner_share"`
}

// A Holding is what a row holds of a resource.
type Holding struct {
	Resource string    `json:"resource"`
	Unit     fair.Unit `json:"unit"`
	Amount   int64     `json:"amount"` // on all nodes
	Share    float64   `json:"share"`  // of the size, on the node where that is most
}

// Usage describes a pool.
type Usage struct {
	Node     int32     `json:"node,omitempty"` // 0: Coverage.Gateway
	Resource string    `json:"resource"`
	Unit     fair.Unit `json:"unit"`
	Flag     string    `json:"flag,omitempty"`
	Size     int64     `json:"size"`
	Used     int64     `json:"used"`
	Waiting  int       `json:"waiting"`

	LargestOwner string `json:"largest_owner,omitempty"`
	LargestHolds int64  `json:"largest_owner_holds,omitempty"`
}

// Scarce reports whether the pool is at least half full, or has a line.
func (u Usage) Scarce() bool { return u.Waiting > 0 || 2*u.Used >= u.Size }

// add adds a row with the same key. The shares of one resource are combined by combine.
func (r *Row) add(other Row, combine func(a, b float64) float64) {
	r.Software = union(r.Software, other.Software)
	r.Software = r.Software[:min(len(r.Software), softwarePerRow)]
	r.Nodes = union(r.Nodes, other.Nodes)
	r.Connections += other.Connections
	r.Requests += other.Requests
	r.Received += other.Received
	r.Sent += other.Sent
	r.Throttled += other.Throttled
	r.Waited += other.Waited
	r.Waiting += other.Waiting
	r.OwnerShare = max(r.OwnerShare, other.OwnerShare)
	for _, h := range other.Holds {
		at := slices.IndexFunc(r.Holds, func(have Holding) bool { return have.Resource == h.Resource })
		if at < 0 {
			r.Holds = append(r.Holds, h)
			continue
		}
		r.Holds[at].Amount += h.Amount
		r.Holds[at].Share = combine(r.Holds[at].Share, h.Share)
	}
}

func union[T cmp.Ordered](a, b []T) []T {
	a = append(a, b...)
	slices.Sort(a)
	return slices.Compact(a)
}

// sum joins the rows that have the same key.
func sum(rows []Row, combine func(a, b float64) float64) []Row {
	joined := []Row{}
	index := make(map[Key]int, len(rows))
	for _, r := range rows {
		if at, found := index[r.Key]; found {
			joined[at].add(r, combine)
			continue
		}
		index[r.Key] = len(joined)
		joined = append(joined, r)
	}
	return joined
}

// hoard returns the largest share of the row or its owner, or 0 if that is not notable. Holds is sorted.
func (r *Row) hoard() float64 {
	share := r.OwnerShare
	if len(r.Holds) > 0 {
		share = max(share, r.Holds[0].Share)
	}
	if share < NotableShare {
		return 0
	}
	return share
}

// compareRows puts those first who hold much, then those who exceed a quota, and then the busy ones.
func compareRows(a, b Row) int {
	return cmp.Or(
		cmp.Compare(b.hoard(), a.hoard()),
		cmp.Compare(b.Throttled, a.Throttled),
		cmp.Compare(b.Received+b.Sent, a.Received+a.Sent),
		cmp.Compare(b.Connections, a.Connections),
		cmp.Compare(a.User, b.User),
		cmp.Compare(a.ClientID, b.ClientID),
		cmp.Compare(a.Address, b.Address),
	)
}

// setRows ranks rows, and keeps the first MaxRows.
func (l *Listing) setRows(rows []Row) {
	for _, r := range rows {
		slices.SortStableFunc(r.Holds, func(a, b Holding) int { return cmp.Compare(b.Share, a.Share) })
	}
	slices.SortFunc(rows, compareRows)
	l.Clients = rows[:min(len(rows), MaxRows)]
	l.More += len(rows) - len(l.Clients)
}

// add takes in the listings of other processes.
func (l *Listing) add(others ...Listing) {
	rows := l.Clients
	for _, other := range others {
		rows = append(rows, other.Clients...)
		l.More += other.More
		l.Resources = append(l.Resources, other.Resources...)
		l.Coverage.add(other.Coverage)
	}
	l.setRows(sum(rows, func(a, b float64) float64 { return max(a, b) }))
}

// Closed is the result of a disconnect.
type Closed struct {
	Selector           Selector `json:"selector"`
	Connections        int      `json:"connections"`         // on nodes
	GatewayConnections int      `json:"gateway_connections"` // on Coverage.Gateway
	Coverage
}

func (c *Closed) add(other Closed) {
	c.Connections += other.Connections
	c.GatewayConnections += other.GatewayConnections
	c.Coverage.add(other.Coverage)
}
