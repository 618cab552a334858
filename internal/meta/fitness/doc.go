// Package fitness decides which brokers are sick: alive, but much slower than their peers, or out of their reach.
// It has no I/O and no clock. See "A sick broker" in controller/DESIGN.md.
//
// Each broker feeds a Meter, and sends the resulting Report with its heartbeats. The active controller's Judge
// compares the reports, and says which brokers are to have a Mark in the metadata.
//
//	meter.go    samples in, a report out
//	report.go   the report, and its encoding in a heartbeat
//	compare.go  which disks and CPUs stand out
//	links.go    which broker is to blame for slow or broken links
//	judge.go    who steps aside, and who returns
//	recovery.go whether a marked broker has become quicker, or its peers slower
//	mark.go     what the metadata holds
//	stale.go    how a broker learns of a mark that it cannot apply
package fitness
