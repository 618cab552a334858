package connect

import (
	"slices"

	"ottla/internal/registry/typed"
)

const (
	placeholder     = "__debezium_unavailable_value"
	placeholderUUID = "b68a35a7-17ad-35b3-af2a-ae46edb4545a" // of version 3, from that text
)

// IsUnavailable reports whether v is Debezium's default placeholder for a value that an update has not changed.
// PostgreSQL leaves large ones out of its log.
func IsUnavailable(v *typed.Value) bool {
	switch len(v.Items) {
	case 0:
		return string(v.Bytes) == placeholder || string(v.Bytes) == `{"`+placeholder+`":"`+placeholder+`"}`
	case 1, 2: // a list or a map
		return string(v.Items[0].Bytes) == placeholder || string(v.Items[0].Bytes) == placeholderUUID
	}
	return slices.EqualFunc(v.Items, []byte(placeholder), func(n typed.Value, b byte) bool { return n.Int == int64(b) })
}
