package explore

// clockConfig is one configuration of ClusterClock. All of them count classes of states that
// differ by a renaming of servers, as the .cfg files do.
type clockConfig struct {
	name      string
	p         clockParams
	check     []string          // the invariants
	ablate    func(*clockRules) // nil: the rules as they are
	noPause   bool              // see the function noPause
	onlyGrows bool              // also check OnlyGrows
}

// model returns the transition system of c.
func (c clockConfig) model() Model[clockState] {
	r := theClockRules()
	if c.ablate != nil {
		c.ablate(&r)
	}
	m := &clockModel{p: c.p, r: r}
	model := Model[clockState]{
		Init:       func(emit func(clockState)) { emit(clockState{}) },
		Next:       m.next,
		Invariants: m.invariants(c.check...),
		Canonical:  canonicalClock,
		Hash:       hashClock,
		Name:       nameClock,
		Show:       showClock,
	}
	if c.noPause {
		model.StepConstraint = noPause
	}
	if c.onlyGrows {
		model.StepInvariants = []StepInvariant[clockState]{{"OnlyGrows", onlyGrows}}
	}
	return model
}

// clockConfigs returns the configurations of ClusterClock.
func clockConfigs() []Config {
	var list []Config
	for _, group := range [][]clockConfig{clockProofs(), clockReaches(), clockAblations()} {
		for _, c := range group {
			list = append(list, Config{c.name, func(o Options) Result {
				return Explore(c.model(), o)
			}})
		}
	}
	return append(list, raftConfigs()...)
}

// The bounds that configurations share. No exploration of this module is for all of time.
var (
	clockEpochs = clockParams{Rate: []int{3}, MaxNow: 1, MaxTerm: 3, MaxLen: 5}
	clockDrift  = clockParams{Rate: []int{1, 3}, MaxNow: 2, MaxTerm: 2, MaxLen: 4}
	clockTerms  = clockParams{Rate: []int{1, 3}, MaxNow: 1, MaxTerm: 3, MaxLen: 4}
	// clockFailover has one stamp on each side of an election, and clockStored adds a stored reading.
	clockFailover = clockParams{Rate: []int{3}, MaxNow: 1, MaxTerm: 2, MaxLen: 4}
	clockStored   = clockParams{Rate: []int{3}, Jump: 1, MaxNow: 1, MaxTerm: 2, MaxLen: 4,
		MaxStored: 1}

	clockChecks = []string{"Monotone", "NeverFast", "Complete"}
)

// clockWall is clockFailover with wall clocks that have the given errors, and a margin of 2.
func clockWall(ahead, lag []int) clockParams {
	p := clockFailover
	p.Ahead, p.Lag, p.Margin = ahead, lag, 2
	return p
}

// clockProofs must pass.
func clockProofs() []clockConfig {
	oneTick := clockDrift
	oneTick.MaxNow = 1
	return []clockConfig{
		{name: "C_p1_epoch", p: clockEpochs, check: clockChecks},
		{name: "C_p2_drift", p: oneTick, check: clockChecks, noPause: true, onlyGrows: true},
		{name: "C_p2_pause", p: clockDrift, check: clockChecks, onlyGrows: true},
		{name: "C_p3_terms", p: clockTerms, check: clockChecks},
		{name: "C_p5_stored", p: clockStored, check: clockChecks, noPause: true},
		{name: "C_p6_wall", p: clockWall([]int{0, 1}, []int{0, 1}), check: clockChecks},
	}
}

// clockReaches must find their witness.
func clockReaches() []clockConfig {
	return []clockConfig{
		{name: "C_reach_drop", p: clockEpochs, check: []string{"NoDrop"}},
		{name: "C_reach_inherit", p: clockFailover, check: []string{"NoInherit"}},
	}
}

// clockAblations each replace one rule or break one assumption, and must fail.
func clockAblations() []clockConfig {
	anyEpoch := func(r *clockRules) { r.Valid = validInAnyEpoch }
	always := func(*server) bool { return true }
	reboot := clockStored
	reboot.MaxNow = 0
	return []clockConfig{
		{name: "C_abl_anyepoch", p: clockEpochs, check: []string{"Monotone"}, ablate: anyEpoch},
		{name: "C_abl_anyepoch_fast", p: clockEpochs, check: []string{"NeverFast"},
			ablate: anyEpoch},
		{name: "C_abl_noreset", p: clockFailover, check: clockChecks,
			ablate: func(r *clockRules) { r.OnReceive = func(v *server) int8 { return v.Age } }},
		{name: "C_abl_anyvoter", p: clockFailover, check: clockChecks,
			ablate: func(r *clockRules) { r.CaughtUp = func(_, _ *server) bool { return true } }},
		{name: "C_abl_anyboot", p: reboot, check: clockChecks, noPause: true,
			ablate: func(r *clockRules) { r.SameBoot = always }},
		{name: "C_abl_anyposition", p: clockStored, check: clockChecks, noPause: true,
			ablate: func(r *clockRules) { r.SameLog = always }},
		{name: "C_abl_wall", p: clockWall([]int{3}, []int{0}), check: clockChecks},
		{name: "C_abl_lag", p: clockWall([]int{0}, []int{3}), check: clockChecks},
	}
}
