package fsm

// CheckVersion returns CodeVersion if the cluster version in force is too low for a command, and
// CodeDone otherwise. It is for dry runs, and modifies neither the state nor the command.
func (s *State) CheckVersion(c Command) Result {
	if g := s.version.checkGates(c, onApply); g != nil {
		return g.rejection(s.version)
	}
	return Result{Code: CodeDone}
}
