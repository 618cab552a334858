// Package node assembles a running node. It is the only package that knows all components and features: it
// starts the components in order, stops them in reverse order, and adapts each to the interfaces of
// the others. It contains no protocol logic. Package ottla is its public face.
//
// Start reading at node.go, then start.go. See DESIGN.md.
package node
