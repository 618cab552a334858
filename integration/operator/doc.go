// Package operator plays seeded histories of an operator on whole nodes in a synctest bubble: documented
// commands and config changes, mixed with restarts, lost disks and objects that vanish.
//
// Start reading at steps_test.go, which has the table of steps, and at check_test.go, which has the
// invariants. ../DESIGN.md says how to add a command.
package operator
