package fsm

// rejectEarlyField rejects a command with a field that the cluster version does not have yet.
// Leaders keep such commands out of the log. But release 0.2.0 logged those below and rejected them
// only in Apply, as it did a restore that arrived before a new cluster's first upgrade.
func (s *State) rejectEarlyField(c *Command) (rejection Result, rejected bool) {
	var subject string // Result.Detail is part of the digest, so these texts never change
	var needs feature
	switch v := s.version; {
	case c.TakeOver != nil && c.TakeOver.Cluster != "" && !v.has(featureClusterID):
		subject, needs = "take_over.cluster", featureClusterID
	case c.TakeOver != nil && len(c.TakeOver.Removed) > 0 && !v.has(featureRemovedLimits):
		subject, needs = "take_over.removed", featureRemovedLimits
	case c.Acquire != nil && len(c.Acquire.Ended) > 0 && !v.has(featureRetiredLimits):
		subject, needs = "acquire.ended", featureRetiredLimits
	default:
		return Result{}, false
	}
	if c.Acquire != nil {
		s.session(c.Acquire.Session) // even a rejected Acquire ends a session that no longer fits
	}
	return needsVersion(subject, Version(needs), s.version), true
}
