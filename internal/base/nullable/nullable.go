// Package nullable converts Kafka's nullable strings, for fields where null and "" mean the same.
package nullable

// String returns nil for an empty string.
func String(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// OrEmpty returns an empty string for nil.
func OrEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
