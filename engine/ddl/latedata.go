package ddl

import (
	"strings"

	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// lateData is the option of a stream that says whether results which missed its late readings are repaired, or the
// readings are only reported.
const lateData = "late_data"

func readLateData(o sql.Option, r *Relation) error {
	r.RepairsLateData = strings.EqualFold(o.Value, "repair")
	r.ReportsLateData = strings.EqualFold(o.Value, "report")
	if !r.RepairsLateData && !r.ReportsLateData {
		return Errorf(o.ValuePos, "INVALID_OPTION", "%s is 'report' or 'repair', not '%s'", lateData, o.Value)
	}
	return nil
}

// lateDataChange describes the new value of late_data in the reason of a step.
func (r *Relation) lateDataChange(features feature.Set) string {
	switch {
	case r.RepairsLateData:
		return "late readings repair its tables"
	case !r.ReportsLateData && features.Has(feature.DefaultRepairs):
		return "late readings repair its tables, except those that declare allowed_lateness"
	}
	return "late readings are only reported"
}
