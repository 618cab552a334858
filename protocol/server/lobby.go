package server

import "time"

// Patience tells which connections may be read some milliseconds late. When thousands send a small request now and then, waking up for each costs several times what it takes to answer: so
// what they send gathers, and is read together.
type Patience interface {
	// Patient tells whether calls of this kind may wait, if waiting is worth while at the moment. Their Dispatch never waits and leaves nothing to settle, and their replies are not much larger
	// than they are.
	Patient(key int16) bool
	// Worthwhile tells whether it is. It is cheap.
	Worthwhile() bool
	// Gathered says that what has gathered was dispatched, and that nothing more comes for a while. It never waits.
	Gathered()
}

// impatient is the Patience of a server that has none.
type impatient struct{}

func (impatient) Patient(int16) bool { return false }
func (impatient) Worthwhile() bool   { return false }
func (impatient) Gathered()          {}

// patientCalls is how many patient calls in a row, each after a pause, make a connection patient.
const patientCalls = 2

// enterLobby moves a connection whose calls are patient to the lobby, unless somebody writes to it at the moment. It runs on the reader's goroutine, between passes.
func (c *Conn) enterLobby() {
	if c.in.patient < patientCalls || c.patient != nil || c.raw == nil || c.login.pending.Load() ||
		!c.server.lobby.patience.Worthwhile() {
		return
	}
	s, err := c.server.lobby.adopt(c.raw)
	if err != nil {
		c.in.patient = 0 // as it is, it works as well
		return
	}
	c.mu.Lock()
	if c.writing || c.dead {
		c.mu.Unlock()
		_ = s.Close()
		return
	}
	s.visit = c.visit
	c.patient, c.socket, c.raw, c.out.socket, c.out.raw = s, s, s, s, s
	c.out.deadline = time.Time{}
	c.mu.Unlock()
	c.in.deadline, c.in.idleArmed = time.Time{}, false
	_ = c.nc.Close()
}
