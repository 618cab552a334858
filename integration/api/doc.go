// Package api checks that programs written for a release keep working (build tag api, `make api`).
// It compares the Go names that the manual shows, which are the root package, vfs.NewMem and memnet, and the
// names of commands, flags, metrics and settings.
package api
