package bootstrap

import "context"

type throwawayKey struct{}

// Throwaway marks the start of a node that has a new directory and a secret of its own. No earlier cluster can claim
// such a node, so the node does not wait for one.
func Throwaway(ctx context.Context) context.Context {
	return context.WithValue(ctx, throwawayKey{}, true)
}

// IsThrowaway reports whether ctx derives from Throwaway.
func IsThrowaway(ctx context.Context) bool { return ctx.Value(throwawayKey{}) != nil }
