package bucket

import (
	"strings"
	"time"
)

// googleWriteInterval is how often Google lets one name be written. It answers faster writes with HTTP 429.
const googleWriteInterval = time.Second

// WriteInterval returns the least time that the store wants between two writes of one key.
func (c Config) WriteInterval() time.Duration {
	if c.atGoogle() {
		return googleWriteInterval
	}
	return 0
}

func (c Config) atGoogle() bool {
	return strings.HasPrefix(strings.ToLower(c.URL), "gs:") || strings.HasSuffix(c.endpointHost(), ".googleapis.com")
}

// endpointHost returns "" unless the endpoint is a server's address without a path.
func (c Config) endpointHost() string {
	endpoint, err := parseEndpoint(c.Endpoint)
	if err != nil {
		return ""
	}
	return strings.ToLower(endpoint.Hostname())
}
