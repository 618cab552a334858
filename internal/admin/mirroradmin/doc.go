// Package mirroradmin sends requests about mirrors, and puts their status into words.
package mirroradmin
