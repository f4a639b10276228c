package fair

import "time"

// A Resource is something bounded that all clients need.
type Resource struct {
	Name string // in metrics, listings and refusals
	Unit Unit
	Flag string // that sets its size; empty if that is fixed

	// NoReserve is for a size that must not be passed.
	NoReserve bool
	// Quiet keeps a shortage out of health: clients work without the resource, or it only orders their work.
	Quiet bool
	// Grace is how long the line stands still before a larger owner gives way. Default: 250 ms.
	Grace time.Duration
	// Stale, if set, makes owners within a 64th of the pool of each other count as equals. A holder then
	// gives way to its equals after it has been idle for this long.
	Stale time.Duration
	// HalfLife is set for stored state, which never gives way. See Creators.
	HalfLife time.Duration
}

// Unit is what a resource is counted in.
type Unit string

// The units.
const (
	Bytes  Unit = "bytes"
	Places Unit = "places"
)

const (
	defaultGrace = 250 * time.Millisecond
	// staleConnection is longer than the pauses of a client that produces or consumes.
	staleConnection = 10 * time.Second
	// staleNewcomer is a round trip.
	staleNewcomer = 100 * time.Millisecond
)

// Resources has a row for each bounded resource. The test of neighbours fills each of them.
var Resources []*Resource

func row(r Resource) *Resource {
	if r.Grace == 0 {
		r.Grace = defaultGrace
	}
	Resources = append(Resources, &r)
	return &r
}

// The Kafka port of a node.
var (
	KafkaConnections = row(Resource{Name: "kafka-connections", Unit: Places, Flag: "--max-connection-memory", NoReserve: true, Stale: staleConnection})
	// KafkaNewcomers are connections to a full port that have not said yet whose they are.
	KafkaNewcomers = row(Resource{Name: "kafka-newcomers", Unit: Places, Stale: staleNewcomer})
	KafkaRequests  = row(Resource{Name: "kafka-requests", Unit: Bytes, Flag: "--kafka-max-request-memory"})
	KafkaResponses = row(Resource{Name: "kafka-responses", Unit: Bytes, Flag: "--kafka-max-response-memory"})
	// KafkaListings are the listings of all groups or transactional ids that are being built.
	KafkaListings = row(Resource{Name: "kafka-listings", Unit: Places, NoReserve: true})
)

// The sessions that clients keep at a node, and the memory of share sessions at a gateway. See Hold.Claim.
var (
	FetchSessions        = row(Resource{Name: "fetch-sessions", Unit: Places, NoReserve: true, Quiet: true})
	FetchSessionMemory   = row(Resource{Name: "fetch-session-memory", Unit: Bytes, NoReserve: true, Quiet: true})
	ShareSessions        = row(Resource{Name: "share-sessions", Unit: Places, Flag: "group.share.max.share.sessions", NoReserve: true})
	ShareSessionMemory   = row(Resource{Name: "share-session-memory", Unit: Bytes, NoReserve: true})
	GatewaySessionMemory = row(Resource{Name: "gateway-session-memory", Unit: Bytes, NoReserve: true})
)

const day = 24 * time.Hour

// The stored state of a node (package budget). A half-life is about how long unused state stays by default.
var (
	Groups       = row(Resource{Name: "groups", Unit: Bytes, Flag: "--max-group-memory", HalfLife: 7 * day})
	Transactions = row(Resource{Name: "transactions", Unit: Bytes, Flag: "--max-transaction-memory", HalfLife: 7 * day})
	Producers    = row(Resource{Name: "producers", Unit: Bytes, Flag: "--max-producer-memory", HalfLife: day})
	Shares       = row(Resource{Name: "shares", Unit: Bytes, Flag: "--max-share-memory", HalfLife: 90 * day})
	Metadata     = row(Resource{Name: "metadata", Unit: Bytes, Flag: "--max-metadata-memory", HalfLife: 90 * day})
	// ConfiguredGroups are the groups that have settings (package broker).
	ConfiguredGroups = row(Resource{Name: "configured-groups", Unit: Places, HalfLife: 90 * day})
)

// The validation of records on a node.
var (
	ValidationChecks  = row(Resource{Name: "validation-checks", Unit: Places})
	ValidationMemory  = row(Resource{Name: "validation-memory", Unit: Bytes, Flag: "--memory-limit"})
	ValidationLookUps = row(Resource{Name: "validation-look-ups", Unit: Places})
)

// The HTTP port of a node or gateway.
var (
	HTTPConnections = row(Resource{Name: "http-connections", Unit: Places, NoReserve: true, Stale: staleHTTPConnection})
	// HTTPNewcomers are connections to a full port that have no place yet.
	HTTPNewcomers = row(Resource{Name: "http-newcomers", Unit: Places})
	HTTPRequests  = row(Resource{Name: "http-requests", Unit: Places, Flag: "--http-max-requests"})
	// HTTPWaiting are requests that have left HTTPRequests, because they take long.
	HTTPWaiting = row(Resource{Name: "http-waiting", Unit: Places, Flag: "--http-max-requests"})
	HTTPStreams = row(Resource{Name: "http-streams", Unit: Places, Flag: "--http-max-requests"})
	// HTTPControl are gRPC health checks, and on a gateway the requests of operators and the console.
	HTTPControl = row(Resource{Name: "http-control", Unit: Places, Flag: "--http-max-requests"})
	HTTPScrapes = row(Resource{Name: "http-scrapes", Unit: Places})
)

// staleHTTPConnection is short, because HTTP clients open a new connection without an error.
const staleHTTPConnection = 250 * time.Millisecond

// What only a node serves over HTTP.
var (
	HTTPReaders      = row(Resource{Name: "http-readers", Unit: Bytes, Flag: "--memory-limit"})
	RegistryMemory   = row(Resource{Name: "registry-memory", Unit: Bytes})
	RegistryParsing  = row(Resource{Name: "registry-parsing", Unit: Places})
	RegistryListings = row(Resource{Name: "registry-listings", Unit: Places})
	RegistryChanges  = row(Resource{Name: "registry-changes", Unit: Places})
	ConsoleViewers   = row(Resource{Name: "console-viewers", Unit: Places})
	ConsoleSearches  = row(Resource{Name: "console-searches", Unit: Places})
	// PasswordHashes are those of HTTP's Basic and of SASL's PLAIN.
	PasswordHashes = row(Resource{Name: "password-hashes", Unit: Places})
)

// The Kafka port of a gateway.
var (
	GatewayConnections = row(Resource{Name: "gateway-connections", Unit: Places, Flag: "--max-connection-memory", NoReserve: true, Stale: staleConnection})
	GatewayNewcomers   = row(Resource{Name: "gateway-newcomers", Unit: Places, Stale: staleNewcomer})
	GatewayRequests    = row(Resource{Name: "gateway-requests", Unit: Bytes, Flag: "--kafka-max-request-memory"})
	GatewayResponses   = row(Resource{Name: "gateway-responses", Unit: Bytes, Flag: "--kafka-max-response-memory"})
	// GatewayLargeMessages are the large requests and responses without records that are about to be decoded.
	GatewayLargeMessages = row(Resource{Name: "gateway-large-messages", Unit: Places, NoReserve: true, Quiet: true})
)
