package rest

import "sync"

// riskRecorder returns an instance's OnSkipRisk, which logs once. A poll of v2 does not say which records the client
// has received, so a node cannot tell a lost response from a delivered one. It sends records again only if the client
// has asked for that, because they would be doubled for every client that does not commit each poll.
func (s *service) riskRecorder(key instanceKey) func() {
	return sync.OnceFunc(func() {
		s.Logger.Info("a REST consumer instance would skip records if it or a poll response were lost",
			"group", key.group, "instance", key.name, "user", key.owner.String())
	})
}
