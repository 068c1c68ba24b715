package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget/access"
)

// virtualKeyProblem returns what is wrong with the last of a backup's virtual keys, or nil.
func virtualKeyProblem(list []access.VirtualKey) error {
	last := len(list) - 1
	if err := list[last].Validate(); err != nil {
		return fmt.Errorf("virtual_keys[%d]: %w", last, err)
	}
	return nil
}

// collectVirtualKeys adds the virtual keys to the backup.
func (r collector) collectVirtualKeys(ctx context.Context) (err error) {
	r.backup.VirtualKeys, err = r.client.virtualKeys(ctx, func(page VirtualKeyChanges) {
		r.backup.ObjectSecrets = page.ObjectSecrets
		r.progress(r.records())
	})
	if err == nil {
		err = r.collectObjectOwners(ctx)
	}
	return err
}

// restoreVirtualKeys creates the backup's keys. Only a staged restore calls it, so repeating a
// complete restore does not bring back a key that was revoked since. A key whose name is in use in
// this cluster is skipped and reported.
func (r *restorer) restoreVirtualKeys(ctx context.Context) error {
	if err := r.restoreObjectOwners(ctx); err != nil {
		return fmt.Errorf("object owners: %w", err)
	}
	if err := r.restoreObjectSecrets(ctx); err != nil {
		return err
	}
	for _, batch := range virtualKeyBatches(r.backup.VirtualKeys) {
		err := r.client.createVirtualKeys(ctx, batch)
		if errors.Is(err, ErrConflict) {
			err = r.restoreEachVirtualKey(ctx, batch)
		}
		if err != nil {
			return fmt.Errorf("virtual keys: %w", err)
		}
		r.done += len(batch)
		r.report(r.done)
	}
	return nil
}

func (r *restorer) restoreEachVirtualKey(ctx context.Context, keys []access.VirtualKey) error {
	for i := range keys {
		if err := r.client.createVirtualKeys(ctx, keys[i:i+1]); errors.Is(err, ErrConflict) {
			r.result.Skipped = append(r.result.Skipped,
				fmt.Sprintf("virtual key %q: this cluster has another key with that name", keys[i].Name))
		} else if err != nil {
			return err
		}
		r.report(r.done + i)
	}
	return nil
}
