package traits

import (
	"slices"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Relevance orders columns where not all fit: in the preview rows and among the averages. Measurements come before
// settings, radio statistics and firmware details.
type Relevance int

const (
	RelevanceVarying    Relevance = iota // a measurement that had several values
	RelevanceSteady                      // a constant measurement
	RelevanceState                       // a state, a count or a setting
	RelevanceIncidental                  // information about the message, the radio or the program
	RelevanceEmpty                       // a column that has had no value
)

func ColumnRelevance(c *model.Column) Relevance {
	number := c.Type == "DOUBLE" || c.Type == "BIGINT" || c.HoldsNumbers()
	driftingQuantity := c.Drifts() && vocab.NamesQuantity(c.Name)
	constantText := !number && c.Type == "STRING" && len(c.Stats.Distinct) < 2
	switch {
	case c.Stats.Count == c.Stats.Nulls+c.Stats.Unknown && !c.AsJSON && c.From != "":
		return RelevanceEmpty
	case vocab.Position.MatchString(c.Name):
	case driftingQuantity && !vocab.TransportTerm.MatchString(vocab.LastPart(c.Name)):
	case isIncidental(c):
		return RelevanceIncidental
	case constantText && !vocab.StateName.MatchString(c.Name) && !payload.Opposites(c.Stats.First(), c.Stats.First()):
		return RelevanceIncidental
	case !number, c.IsSetting(), c.IsCode():
		return RelevanceState
	}

	if len(c.Stats.Distinct) > 1 {
		return RelevanceVarying
	}
	return RelevanceSteady
}

func isIncidental(c *model.Column) bool {
	if c.Split || c.AsJSON || c.InTopic {
		return true
	}
	aboutMessage := c.IsTime() || IsMetadata(c) || Identifies(c)
	aboutLink := vocab.TransportTerm.MatchString(c.Name) || c.IsCarrier()
	technical := vocab.Technical.MatchString(c.Name) && !vocab.GenericValue.MatchString(c.Name) &&
		!vocab.NamesQuantity(c.Name)
	return aboutMessage || aboutLink || technical
}

// ByRelevance sorts columns in place, stably, and returns them.
func ByRelevance(list []*model.Column) []*model.Column {
	relevance := map[*model.Column]Relevance{}
	for _, c := range list {
		relevance[c] = ColumnRelevance(c)
	}
	slices.SortStableFunc(list, func(x, y *model.Column) int { return int(relevance[x] - relevance[y]) })
	return list
}

// MaxMeans is how many measurements of a stream get an average and their own time. FewMeans applies instead if
// pipeline.sql would be too long.
const (
	MaxMeans = 100
	FewMeans = 12
)

// AveragedColumns splits the measurements into those that get an average and the rest.
func AveragedColumns(s *model.Stream) (list, others []*model.Column) {
	most := MaxMeans
	if s.FewMeans {
		most = FewMeans
	}
	list = s.Measurements()
	if len(list) <= most {
		return list, nil
	}
	list = MainFirst(s, ByRelevance(list))
	return list[:most], list[most:]
}

// MainFirst returns list with the stream's main value moved to the front.
func MainFirst(s *model.Stream, list []*model.Column) []*model.Column {
	if at := slices.Index(list, s.MainValue()); at > 0 {
		return slices.Concat(list[at:at+1], list[:at], list[at+1:])
	}
	return list
}
