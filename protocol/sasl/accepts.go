package sasl

import "slices"

// AcceptPasswords reports whether CheckPassword can succeed.
func (all Servers) AcceptPasswords() bool {
	return slices.ContainsFunc(all, func(s *Server) bool { return s.plain != nil || len(s.scram) > 0 })
}

// AcceptTokens reports whether CheckToken can succeed.
func (all Servers) AcceptTokens() bool {
	return slices.ContainsFunc(all, func(s *Server) bool { return s.bearer != nil })
}
