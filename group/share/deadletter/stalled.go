package deadletter

import "ottla/group/share/state"

// AllStalled returns the result of Stalled for every share partition whose dead letters are failing.
// It names no dead-letter topic but the group's present one, which is the one that callers check the ACLs for.
func (w *Writer) AllStalled() map[state.Key]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[state.Key]string{}
	for key, q := range w.queues {
		switch {
		case q.stalled == "":
		case q.stalledTopic == w.configuredTopic(key):
			all[key] = q.stalled
		default:
			all[key] = "the group's new dead-letter topic has not been tried yet"
		}
	}
	return all
}

func (w *Writer) configuredTopic(key state.Key) string {
	return w.o.Cluster.GroupConfig(key.Group).String("errors.deadletterqueue.topic.name")
}
