package overview

// ForSome returns what of the node and its cluster a client may see that may not read all budgets:
// whether it works, and who leads. Addresses, warnings, servers that take no part, disks and the
// audit of all credits are for operators. What this does not name is not shown.
func (d *Document) ForSome(client string) *Document {
	some := &Document{Node: d.Node, Version: d.Version, State: d.State, Leader: d.Leader,
		Term: d.Term, Health: d.Health, Summary: d.Summary, AgeMS: d.AgeMS, WallMS: d.WallMS,
		Leaders: d.Leaders, Find: d.Find, Partial: true, Client: client, Members: []Member{}}
	for _, m := range d.Members {
		if m.Refused == "" {
			some.Members = append(some.Members, Member{ID: m.ID, Role: m.Role, Alive: m.Alive})
		}
	}
	return some
}
