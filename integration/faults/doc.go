// Package faults injects faults into real ottla processes, alone and in clusters: kills, pauses,
// network partitions, power cuts, corrupt files, and full, failing, slow and stalled disks. Clients
// produce and consume meanwhile. What they were told is recorded, and the checkers of package
// history compare it with the logs.
//
// `make faults` runs the cases and writes a report to bin/faults.md. `make faults CASE=C05,kill`
// runs some of them. integration/DESIGN.md explains the case ids and the other variables.
// Everything needs the build tag faults, and most cases need root for loop devices and mounts. A
// case that lacks what it needs is skipped and says why. A skipped case has not passed.
//
// Start reading at suite_test.go, the table of cases, and rig_test.go, what a case works with.
// rig.cluster starts a cluster, trouble_test.go has the faults that can be injected into it and
// undone, and cluster.end undoes them and runs the checkers.
package faults
