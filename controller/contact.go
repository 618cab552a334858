package controller

// reportContact updates the metric and the log line that say whether the quorum has a leader. An
// election changes neither. The driver calls it after every turn.
func (c *Controller) reportContact() {
	switch {
	case !c.machine.InContact():
		c.contact.Absent()
	case c.machine.Leader() != 0:
		c.contact.Present()
	}
}
