package main

import "github.com/spf13/cobra"

// newClusterCommand is for those who run the nodes.
func newClusterCommand(endpoints string) *cobra.Command {
	to := &target{}
	cmd := group("cluster", "Manage cluster members, backups, restores and recovery",
		newMembers(to), newRemove(to), newBackup(to), newVerifyBackup(), newRestore(to), newResume(to),
		newRecover(),
		newScheduleBackups(to))
	to.addFlags(cmd, endpoints)
	return cmd
}
