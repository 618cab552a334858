// Package franzgo runs franz-go's own integration tests, compiled from its module, against a node.
//
// The suite is built only with the tag "franzgo": make franz-go.
package franzgo
