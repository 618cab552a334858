// Package api checks that programs written for the released Go API still compile (build tag api,
// `make api`). The API is every exported name outside integration, internal and cmd.
package api
