package sabotage

import "ottla/log/sabotage"

// SwitchOffUnprepared: tiering is switched off without comparing the replicas, so each starts where its disk does.
const SwitchOffUnprepared sabotage.Bug = "switch-off-unprepared"
