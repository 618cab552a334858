//go:build !linux || portable

package main

// tuneThreads changes nothing: timer slack and time slices are settings of Linux.
func tuneThreads() error { return nil }
