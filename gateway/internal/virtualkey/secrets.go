package virtualkey

import (
	"context"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
)

// ObjectSecrets returns the cluster's secrets for object IDs, the oldest first. The result is
// read-only. It is empty if the client may read only some keys.
func (s *Store) ObjectSecrets() []access.ObjectSecret {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.secrets
}

// readPage returns the next changes. It first has a missing secret generated, so that no key is
// usable before the objects that it creates can be given an owner.
func (s *Store) readPage(ctx context.Context) (admin.VirtualKeyChanges, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	page, err := s.admin.SyncVirtualKeys(ctx, s.cursor)
	if err == nil && page.NeedsObjectSecret {
		if err = s.admin.EnsureObjectSecret(ctx); err == nil {
			page, err = s.admin.SyncVirtualKeys(ctx, s.cursor)
		}
	}
	if err == nil && page.Restart && len(page.ObjectSecrets) == 0 {
		s.log.Warn("objects stored at providers get no owner, so only legacy_object_teams can use " +
			"them: owners need the permission to read all virtual keys")
	}
	return page, err
}
