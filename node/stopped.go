package node

import (
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node/internal/raftfsm"
	"github.com/leased-io/leased/node/internal/raftio"
)

// SalvageState writes the state that a data directory holds, as a snapshot of package fsm. It is
// for a cluster that has lost its majority for good, so the state may lack the latest changes.
//
// The directory may be a file-by-file copy of a running node's, whose files need not match. The
// state is that at the end of the longest consistent prefix of the log. The warnings say what is
// missing; an intact directory has none. SalvageState fails if the node is running, or if a
// snapshot or an entry in the middle of the log is corrupt.
func SalvageState(dir string, to io.Writer) (warnings []string, err error) {
	state := fsm.NewFSM(nil)
	end, err := raftio.Salvage(dir, raftfsm.Adapter{FSM: state},
		raftio.NewLogger(slog.New(slog.DiscardHandler)))
	return end.Warnings, writeState(dir, state, err, to)
}

// writeState writes the state that was read from dir, or explains the error of reading it.
func writeState(dir string, state *fsm.FSM, err error, to io.Writer) error {
	if err == nil {
		err = state.Err()
	}
	damage, isDamage := errors.AsType[*raftio.DamageError](err)
	switch {
	case isDamage:
		damage.Remedy = "Use the data directory of another node, or an earlier backup"
		return damage
	case errors.Is(err, raftio.ErrInUse):
		return fmt.Errorf("data directory %s is %w: stop the node first", dir, err)
	case err != nil:
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	image, err := state.Snapshot()
	if err != nil {
		return err
	}
	return image.Write(to)
}

// VerifyDataDir reads all of cfg.DataDir, and changes nothing. If Start would refuse the directory,
// because a file is missing or corrupt or cfg.LogStore names the other store, it returns that
// error, which includes the remedy. It returns nil for a directory that is intact, new, in use or
// not accessible.
func VerifyDataDir(cfg Config) error {
	err := raftio.VerifyStopped(
		cfg.DataDir, cfg.LogStore, raftio.NewLogger(slog.New(slog.DiscardHandler)))
	if _, isDamage := errors.AsType[*raftio.DamageError](err); isDamage {
		return withRemedy(cfg, err)
	}
	if errors.Is(err, raftio.ErrOtherStore) {
		return fmt.Errorf("data directory %s: %w", cfg.DataDir, err)
	}
	return nil
}
