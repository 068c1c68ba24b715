package main

import "github.com/spf13/cobra"

// newClusterCommand is for those who run the nodes.
func newClusterCommand(endpoints string) *cobra.Command {
	to := &target{}
	cmd := group("cluster", "Manage cluster members, backups and restores",
		newMembers(to), newRemove(to), newBackup(to), newVerifyBackup(), newRestore(to), newResume(to),
		newScheduleBackups(to))
	to.addFlags(cmd, endpoints)
	return cmd
}
