package main

import "github.com/spf13/cobra"

func newKey(endpoints string) *cobra.Command {
	to := &target{}
	cmd := group("key", "Manage the plans, limits and blocks of individual keys")
	to.addFlags(cmd, endpoints)
	return cmd
}
