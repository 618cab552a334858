package registry

import "ottla/internal/registry/api"

var errOverloaded = api.Errorf(api.Overloaded, "The schema registry has too many requests in flight. Try again.")

// freeBytes of each body do not count, so that large ones cannot shut out the usual requests.
const freeBytes = 16 << 10
