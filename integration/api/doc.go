// Package api checks that programs written for a release keep working (build tag api, `make api`).
// It compares every exported Go name outside integration, internal and cmd, and the names of commands,
// flags, metrics and settings.
package api
