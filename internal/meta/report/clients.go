package report

// MaxClients is how many connections a broker lists.
const MaxClients = 5000

// ClientsQuery is the request under protocol.ClientsTag.
type ClientsQuery struct {
	// Search is a text that the address, user, client id, software or listener contains, in any case.
	Search string `json:"search,omitempty"`
}

// Clients is a broker's answer to a ClientsQuery.
type Clients struct {
	Connections []Connection `json:"connections"`       // the most recently used first
	Omitted     int          `json:"omitted,omitempty"` // matches beyond MaxClients
}

// Connection is a client's connection to a broker.
type Connection struct {
	Address  string `json:"address"`
	User     string `json:"user,omitempty"` // empty until a required login has succeeded
	ClientID string `json:"client_id,omitempty"`
	Software string `json:"software,omitempty"` // name and version (KIP-511)
	Listener string `json:"listener"`
	AgeMs    int64  `json:"age_ms"`
	IdleMs   int64  `json:"idle_ms"` // since the last request
	Requests int64  `json:"requests"`
	LastKey  int16  `json:"last_key"` // the API key of the last request
}
