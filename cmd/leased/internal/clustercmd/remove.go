package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

func newRemove(target *cli.Target) *cobra.Command {
	var addresses []string
	cmd := &cobra.Command{
		Use:   "remove ID",
		Short: "Permanently remove a running or failed node from the cluster",
		Long: `Permanently remove a running or failed node from the cluster. To replace a running node,
first start the new one with an empty data directory and --join, and wait until 'members' shows
it as a voter. The leader itself removes a dead voter that a new node has replaced.

The command fails without changing anything if the reachable remaining nodes would not form a
quorum. A leader transfers leadership before it is removed. Removing a node that is not a member
has no effect.

A removed node no longer serves or forwards requests, but its process keeps running: stop it. The
node can rejoin once its data directory is empty.

Scripts that do not know the IDs can select the nodes with --raft-address instead.`,
		Example: "  leased cluster remove n1\n  leased cluster remove --raft-address n4.example:7102",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(addresses) == 0 {
				return cli.OneArg(cmd, args)
			}
			if len(args) > 0 {
				return errors.New("pass either an ID or --raft-address, not both")
			}
			return nil
		},
		ValidArgsFunction: target.Complete(memberIDs),
		RunE: func(cmd *cobra.Command, args []string) error {
			return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				if len(addresses) > 0 {
					return removeByAddress(ctx, c, cli.TrimAddresses(addresses), cmd.OutOrStdout())
				}
				return removeMember(ctx, c, args[0], cmd.OutOrStdout())
			})
		},
	}
	cmd.Flags().StringSliceVar(&addresses, "raft-address", nil,
		"remove the nodes at these Raft `addresses`, as 'members' lists them")
	return cmd
}

// removeByAddress removes every member at the given Raft addresses. A node that has lost its data
// shares its address with its successor.
func removeByAddress(
	ctx context.Context, c *client.Client, addresses []string, out io.Writer,
) error {
	members, err := c.Admin().Members(ctx)
	if err != nil {
		return err
	}
	for _, address := range addresses {
		found := false
		for _, m := range members {
			// A refused node may have the ID of a member at another address.
			if m.RaftAddress != address || m.Refused != "" {
				continue
			}
			found = true
			if err := removeMember(ctx, c, m.ID, out); err != nil {
				return err
			}
		}
		if !found {
			if _, _, err := net.SplitHostPort(address); err != nil {
				return cli.UsageErrorf("--raft-address is %q: want host:port", address)
			}
			fmt.Fprintf(out, "no member has the Raft address %s\n", address)
		}
	}
	return nil
}

// removeMember removes a node from the cluster, and prints the next step.
func removeMember(ctx context.Context, c *client.Client, id string, out io.Writer) error {
	removed, err := c.Admin().RemoveMember(ctx, id)
	switch {
	case errors.Is(err, client.ErrQuorum):
		return cli.Errorf(cli.ExitRefused,
			"node %s was not removed, because the cluster would lose quorum: %s", id,
			errorDetail(err, client.ErrQuorum))
	case err != nil:
		return err
	}
	members, err := c.Admin().Members(ctx)
	if removed {
		next := "stop it if it is still running"
		for _, m := range members {
			if m.ID == id && m.Refused != "" { // the node lost its data and waits to rejoin
				next = "the node at " + m.RaftAddress + " may join in its place"
			}
		}
		_, err = fmt.Fprintf(out, "node %s: removed; %s\n", id, next)
		return err
	}
	if err != nil {
		return err
	}
	var ids []string
	for _, m := range members {
		if m.Voter {
			ids = append(ids, m.ID)
		}
	}
	_, err = fmt.Fprintf(out, "node %s: not a member; the voters are %s\n", id,
		strings.Join(ids, ", "))
	return err
}

// memberIDs returns the IDs of all members, for shell completion.
func memberIDs(ctx context.Context, c *client.Client) ([]string, error) {
	members, err := c.Admin().Members(ctx)
	ids := make([]string, len(members))
	for i, m := range members {
		ids[i] = m.ID
	}
	return ids, err
}

// errorDetail returns the part of err's message that follows the text of sentinel.
func errorDetail(err, sentinel error) string {
	text, prefix := err.Error(), strings.TrimPrefix(sentinel.Error(), "leased: ")
	if _, after, found := strings.Cut(text, prefix+": "); found {
		return after
	}
	return text
}
