package deadletter

import (
	"errors"
	"fmt"
)

// checkLastCopies refuses a batch that leaves records to their topic, if that deletes what is finished.
// The records then stay unfinished.
func (c *composer) checkLastCopies() error {
	const deleted = "ottla.retention=until-finished would delete a record "
	switch {
	case !c.to.deletesSource:
		return nil
	case c.cycled > 0:
		return errors.New(deleted + "that gets no letter because the dead-letter topics form a cycle: " +
			"choose another dead-letter topic, or none")
	case c.omittedWhy == omittedTooLarge:
		return fmt.Errorf(deleted+"that is too large to copy: raise max.message.bytes of topic %s", c.to.Topic)
	case c.omittedWhy == omittedUndecodable:
		return errors.New(deleted + "that cannot be decoded for a copy: to give it up, remove ottla.retention " +
			"from its topic until the letter is written")
	}
	return nil
}
