package alert

// fieldEnvironment is the Environment of a Set that has none attached: the callback fields of release 0.4.0.
type fieldEnvironment struct{ set *Set }

// The feature levels that Set.Level is compared with.
const (
	noDataLevel    = 2
	frontiersLevel = 3
)

func (e fieldEnvironment) Features() Features {
	f := Features{NoData: true, Frontiers: true, Episodes: e.set.Episodes != nil && e.set.Episodes()}
	if e.set.Level != nil {
		f.NoData, f.Frontiers = e.set.Level() >= noDataLevel, e.set.Level() >= frontiersLevel
	}
	return f
}

func (e fieldEnvironment) Heard(rule int, agent string) int64 {
	if e.set.Heard == nil {
		return never
	}
	return e.set.Heard(rule, agent)
}

func (e fieldEnvironment) Frontier(rule int, agent string) int64 { return e.Heard(rule, agent) }

func (e fieldEnvironment) Vehicle(int, string) bool { return false }

func (e fieldEnvironment) Present(rule int) bool { return e.set.Present != nil && e.set.Present(rule) }

func (e fieldEnvironment) Owes(rule int, agent string, before int64) bool {
	return e.set.Owes != nil && e.set.Owes(rule, agent, before)
}

func (e fieldEnvironment) Fades(rule int) bool { return e.set.Fades != nil && e.set.Fades(rule) }

func (e fieldEnvironment) Windowed(int) bool { return false }

func (e fieldEnvironment) Clocked(rule int) bool { return e.set.Clocked != nil && e.set.Clocked(rule) }
