package ddl

import (
	"strings"

	"signalbox/engine/sql"
)

// lateData is the option of a stream that says what becomes of the results that its readings came too late for.
const lateData = "late_data"

func (s *State) lateData(o sql.Option) (repairs bool, err error) {
	repairs = strings.EqualFold(o.Value, "repair")
	switch {
	case !repairs && !strings.EqualFold(o.Value, "report"):
		return false, Errorf(o.ValuePos, "INVALID_OPTION", "%s is 'report' or 'repair', not '%s'", lateData, o.Value)
	case !s.Repairs:
		return false, Errorf(o.Pos, "UNSUPPORTED_FEATURE",
			"OPTIONS (%s …) needs feature level 5: finish the upgrade of all nodes", lateData)
	}
	return repairs, nil
}

func (r *Relation) lateDataChange() string {
	if r.RepairsLateData {
		return "late readings repair its tables"
	}
	return "late readings are only reported"
}
