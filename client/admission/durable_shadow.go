package admission

import (
	"cmp"
	"errors"

	"github.com/leased-io/leased/client"
)

// deniedBy returns the budget whose limit has caused err, or "".
func deniedBy(err error) string {
	if denied, ok := errors.AsType[*client.DeniedError](err); ok {
		return cmp.Or(denied.LimitOf, denied.Budget)
	}
	if tooLarge, ok := errors.AsType[*client.TooLargeError](err); ok {
		return cmp.Or(tooLarge.LimitOf, tooLarge.Budget)
	}
	return ""
}

// enforcesConcurrency reports whether an enforced level has a concurrency limit.
func (u usage) enforcesConcurrency() bool {
	for i, limit := range u.layout.Limits() {
		if limit.Concurrent() && !u.shadow && !u.layout.IsShadow(i) {
			return true
		}
	}
	return false
}
