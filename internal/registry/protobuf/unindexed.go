package protobuf

import "ottla/internal/registry/schema"

// OmitsIndexes reports whether the bytes after a schema id are the first message without its indexes, as
// KafkaJS's serializer writes it. So that a corrupt record does not pass for that, they must not begin with the
// indexes of any message, and the schema must know all their fields.
func (s *parsed) OmitsIndexes(b []byte) bool {
	if indexes, _, err := schema.CutMessage(b); err == nil {
		if _, err := s.candidates(indexes); err == nil {
			return false
		}
	}
	first, err := s.candidates(nil)
	v := s.newValidator()
	return err == nil && v.message(first.messages[0], b, 0) == nil && v.unknown == 0
}
