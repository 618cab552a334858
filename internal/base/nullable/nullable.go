// Package nullable converts Kafka's nullable fields, where null means the same as "" or another default.
package nullable

// String returns nil for an empty string.
func String(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// OrEmpty returns an empty string for nil.
func OrEmpty(s *string) string { return Or(s, "") }

// Or returns *p, or fallback if p is nil.
func Or[T any](p *T, fallback T) T {
	if p == nil {
		return fallback
	}
	return *p
}
