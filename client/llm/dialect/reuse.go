package dialect

// For returns r as another call with the same body would have parsed it. It reports false if that
// call has to parse the body itself.
func (r Request) For(call Call) (Request, bool) {
	old := r.call
	if old.provider == nil || (old.provider.Count == nil) != (call.provider.Count == nil) ||
		r.Stream && old.provider.AsksUsage != call.provider.AsksUsage {
		return Request{}, false
	}
	old.provider, r.call = call.provider, call
	return r, old == call
}
