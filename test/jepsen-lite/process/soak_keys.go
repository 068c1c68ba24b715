//go:build linux

package process

import (
	"fmt"
	"strings"
	"time"
)

// keyPropagation is how long a gateway may take to learn of a new virtual key, and how long a
// request with the old one may be on its way.
const keyPropagation = 2 * time.Second

// editTenant changes the plan and the limit of a key that is in use, resets it, and runs the
// reports on keys.
func (s *stage) editTenant() (string, error) {
	key, plan := tenantKey(s.rng.IntN(tenants)), []string{"free", "pro"}[s.rng.IntN(2)]
	for _, args := range [][]string{
		{"key", "set", "tenants", key, "--plan", plan},
		{"key", "set", "tenants", key, "--limit", "requests=2000", "--for", "1m"},
		{"key", "reset", "tenants", key},
		{"key", "list", "visitors", "--top", "10"},
		{"usage", "tenants"},
	} {
		if _, err := s.leased(args...); err != nil {
			return key, err
		}
	}
	return key, nil
}

// rotateVirtualKey gives the gateway's caller a new virtual key, and revokes the previous one.
func (s *stage) rotateVirtualKey() (string, error) {
	v := &s.services
	previous := fmt.Sprintf("key-%d", v.virtualKeys)
	v.virtualKeys++
	name := fmt.Sprintf("key-%d", v.virtualKeys)
	out, err := s.leased("gateway", "key", "create", name, "--label", "team=search")
	if err != nil {
		return name, err
	}
	token := strings.TrimSpace(string(out))
	if v.token.CompareAndSwap(nil, &token) {
		return name, nil
	}
	pause(s.ctx, keyPropagation)
	v.token.Store(&token)
	pause(s.ctx, keyPropagation)
	_, err = s.leased("gateway", "key", "revoke", previous)
	return name, err
}
