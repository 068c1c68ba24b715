package recorder

import "context"

type honorsKey struct{}

// HonorShadowMode returns a context for a durable reservation whose caller admits a denied request
// if the budget is in shadow mode. The cluster then does not count the denial as enforced.
func HonorShadowMode(ctx context.Context) context.Context {
	return context.WithValue(ctx, honorsKey{}, true)
}

// HonorsShadowMode reports whether ctx derives from HonorShadowMode.
func HonorsShadowMode(ctx context.Context) bool { return ctx.Value(honorsKey{}) != nil }
