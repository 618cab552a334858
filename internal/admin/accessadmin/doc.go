// Package accessadmin manages SCRAM users, access keys, ACLs and client quotas.
package accessadmin
