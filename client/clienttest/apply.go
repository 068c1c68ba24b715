package clienttest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/keycsv"
	"github.com/leased-io/leased/internal/textfile"
)

// applyTimeout bounds Apply, whose requests would be retried for ever after a concurrent Stop.
const applyTimeout = time.Minute

// Load returns a running coordinator with the budgets and keys of the given budget files, as Apply
// writes them. The caller must close it.
func Load(files ...string) (*Coordinator, error) {
	c := NewCoordinator()
	if err := c.Apply(files...); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Apply creates or updates the budgets and keys of YAML budget files, as "leased budget apply"
// does, but without asking for confirmation. A keys_file is relative to its budget file.
//
// If a file is invalid, Apply changes nothing, and the error lists the problems with their file
// names and positions. Like the command, Apply fails during an outage.
func (c *Coordinator) Apply(files ...string) error {
	parsed, err := readFiles(files)
	if err == nil {
		err = c.apply(parsed)
	}
	if err != nil {
		return fmt.Errorf("clienttest: %w", err)
	}
	return nil
}

func readFiles(names []string) (*budgetfile.Parsed, error) {
	if len(names) == 0 {
		return nil, errors.New("no budget file was given")
	}
	files := make([]budgetfile.File, len(names))
	for i, name := range names {
		// The extra byte makes the parser reject an oversized file.
		data, err := textfile.Read(name, os.Stdin, budgetfile.MaxFileBytes+1)
		if err != nil {
			return nil, err
		}
		files[i] = budgetfile.File{Name: name, Data: data}
	}
	return keycsv.ParseBudgetFiles(files...)
}

func (c *Coordinator) apply(files *budgetfile.Parsed) error {
	if c.isStopped() {
		return errStopped
	}
	cluster, err := admin.New([]string{endpoint},
		admin.WithDialOptions(grpc.WithContextDialer(c.dial)))
	if err != nil {
		return err
	}
	defer cluster.Close()
	ctx, cancel := context.WithTimeout(context.Background(), applyTimeout)
	defer cancel()

	p, err := plan.Options{}.Prepare(ctx, cluster, files, func() {})
	if err != nil {
		return err
	}
	if err := p.Apply(ctx, cluster, plan.ApplyOptions{}); err != nil {
		return err
	}
	for _, b := range files.Budgets {
		c.catchUp(b.Name)
	}
	return nil
}
