package server

import "errors"

var errNoDescriptors = errors.New("too many Kafka and SQS connections for the limit of open files")

// BorrowDescriptor takes one of Limits.Descriptors for a connection of another server, if spare others stay free.
func (s *Server) BorrowDescriptor(spare int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns.outOfDescriptors(spare) {
		return false
	}
	s.conns.lent++
	return true
}

// ReturnDescriptor undoes BorrowDescriptor.
func (s *Server) ReturnDescriptor() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns.lent--
}

func (cs *connections) outOfDescriptors(spare int) bool {
	return cs.descriptors > 0 && cs.clients+cs.lent+spare >= cs.descriptors
}
