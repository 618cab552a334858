package deadletter

import "ottla/group/share/state"

// AllStalled returns the result of Stalled for every share partition whose dead letters are failing.
func (w *Writer) AllStalled() map[state.Key]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[state.Key]string{}
	for key, q := range w.queues {
		if q.stalled != "" {
			all[key] = q.stalled
		}
	}
	return all
}
