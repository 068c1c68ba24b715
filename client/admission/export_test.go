package admission

// SetMaxTombstones replaces maxTombstones in a service that has served no request.
func (s *Service) SetMaxTombstones(n int) { s.handles.tombstones = newTombstones[ending](n) }
