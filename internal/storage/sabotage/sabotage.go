// Package sabotage names the bugs of tiered storage that the simulator must find. Package
// ottla/log/sabotage explains how they are planted.
package sabotage

import "ottla/log/sabotage"

// On tells whether the bug is planted in this process.
func On(b sabotage.Bug) bool { return sabotage.On(b) }
