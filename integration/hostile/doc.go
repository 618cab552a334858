// Package hostile sends malformed and abusive traffic to a node that it starts, and checks that a
// well-behaved client is still served. A prefix such as J06 in a test's name only groups related
// tests.
//
// Start reading at node_test.go: the node, the well-behaved client and a hostile connection.
package hostile
