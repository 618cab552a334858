// Package storage tests tiered storage, diskless topics and restore on real processes, with SeaweedFS as
// the S3 store. It is built only with the tag "storage": run `make storage` or `make diskless`.
package storage
