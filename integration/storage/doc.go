// Package storage tests tiered storage, diskless topics and restore on real processes, with SeaweedFS, MinIO or Azurite
// as the store. It is built only with the tag "storage": run `make storage` or `make diskless`.
package storage
