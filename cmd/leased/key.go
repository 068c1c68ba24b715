package main

import "github.com/spf13/cobra"

func newKey(endpoints string) *cobra.Command {
	to := &target{}
	cmd := group("key", "Manage the plans, limits and blocks of individual keys",
		newKeySet(to), newKeyGet(to), newKeyBlock(to), newKeyUnblock(to), newKeyClear(to),
		newKeyReset(to), newKeyCredit(to), newKeyImport(to), newKeyExport(to),
		newKeyList(to))
	to.addFlags(cmd, endpoints)
	return cmd
}
