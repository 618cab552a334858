package wire

// Largest frames, in bytes without the four of the length, by class of API key. The API table gives each key its class.
const (
	// MaxUnauthenticatedFrame holds before authentication, and for keys that are not in the API table.
	MaxUnauthenticatedFrame = 64 << 10
	// MaxAdminFrame holds for calls that change or describe the cluster.
	MaxAdminFrame = 1 << 20
	// MaxMetadataFrame holds for calls that grow with the number of partitions asked about. Fetch is one: more than 100,000 partitions fit, and what a fetch session keeps
	// of each is several times what it takes on the wire.
	MaxMetadataFrame = 4 << 20
	// MaxDataFrame holds for Produce, JoinGroup and SyncGroup: the default of Kafka's socket.request.max.bytes.
	MaxDataFrame = 100 << 20
)

const (
	// MaxClientID is the longest client id accepted, in bytes; Kafka's own limit is the 32 KiB of its length field.
	MaxClientID = 1 << 10
	// maxTags and maxTagBytes bound one section of tagged fields. They are Envoy's figures; no client sends more than a handful.
	maxTags     = 64
	maxTagBytes = 64 << 10
	// These bound what a decode may allocate: max(min(factor * body, body + excess), floor).
	decodeExcess = 16 << 20
	decodeFactor = 4
	decodeFloor  = 4 << 20
)
