package client

// Key is the limiter for one key of a KeyedLimiter. It has the methods of a Limiter. A Key is a
// small value, meant to be created for one request and discarded. The zero Key is closed.
type Key struct{ handle }

// For returns the limiter for a key. It is cheap, and stores nothing. An empty key is a missing
// label: see ForLabels.
func (k *KeyedLimiter) For(key string) Key {
	if key == "" || k == nil {
		return k.forEmptyKey()
	}
	return Key{handle{setup: k.setup, id: key}}
}

// forEmptyKey is a separate function so that the compiler inlines For.
//
//go:noinline
func (k *KeyedLimiter) forEmptyKey() Key { return k.ForLabels(map[string]string{keyLabel: ""}) }

// Allow is AllowN(1).
func (k Key) Allow() (d Decision) {
	k.allowKey(&d, 1)
	return d
}

// AllowN decides immediately on n credits, as Limiter.AllowN does. It gives the key a cache, or is
// rejected with TooManyKeys, and the verdict is Pending until the first credits arrive. Use Decide
// unless the key is busy.
func (k Key) AllowN(n int64) (d Decision) {
	k.allowKey(&d, n)
	return d
}

func (k Key) allowKey(d *Decision, n int64) { k.allow(d, k.use(), n) }
