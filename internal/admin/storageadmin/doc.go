// Package storageadmin operates the object store and Iceberg tables, and trims topics.
package storageadmin
