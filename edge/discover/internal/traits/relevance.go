package traits

import (
	"slices"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// A message has what its device is there for among settings, numbers of its radio and names of its program. One order
// says which columns come first where not all can: in the first rows that the user sees, and among the means.

// Relevance is a place in that order.
type Relevance int

const (
	RelevanceVarying    Relevance = iota // a measurement that had several values
	RelevanceSteady                      // one that had not
	RelevanceState                       // a state, a count or a setting
	RelevanceIncidental                  // about the message, the radio or the program
	RelevanceEmpty
)

func ColumnRelevance(c *model.Column) Relevance {
	number := c.Type == "DOUBLE" || c.Type == "BIGINT" || c.HoldsNumbers()
	switch {
	case c.Stats.Count == c.Stats.Nulls+c.Stats.Unknown && !c.AsJSON && c.From != "":
		return RelevanceEmpty
	case vocab.Position.MatchString(c.Name),
		c.Drifts() && vocab.NamesQuantity(c.Name) && !vocab.TransportTerm.MatchString(vocab.LastPart(c.Name)):
	case c.Split, c.AsJSON, c.InTopic, c.IsTime(), IsMetadata(c), Identifies(c), vocab.TransportTerm.MatchString(c.Name),
		c.IsCarrier(),
		vocab.Technical.MatchString(c.Name) && !vocab.GenericValue.MatchString(c.Name) && !vocab.NamesQuantity(c.Name):
		return RelevanceIncidental
	case !number && c.Type == "STRING" && len(c.Stats.Distinct) < 2 && !vocab.StateName.MatchString(c.Name) &&
		!payload.Opposites(c.Stats.First(), c.Stats.First()):
		return RelevanceIncidental
	case !number, c.IsSetting(), c.IsCode():
		return RelevanceState
	}
	if len(c.Stats.Distinct) > 1 {
		return RelevanceVarying
	}
	return RelevanceSteady
}

// ByRelevance sorts columns, and returns them. Those of one worth keep their order.
func ByRelevance(list []*model.Column) []*model.Column {
	worths := map[*model.Column]Relevance{}
	for _, c := range list {
		worths[c] = ColumnRelevance(c)
	}
	slices.SortStableFunc(list, func(x, y *model.Column) int { return int(worths[x] - worths[y]) })
	return list
}

// How many numbers of a stream get a mean and a time of their own: usually, and where pipeline.sql would be too long
// with these.
const (
	MaxMeans = 100
	FewMeans = 12
)

// AveragedColumns parts the measurements into those that get them, and the others.
func AveragedColumns(s *model.Stream) (list, others []*model.Column) {
	most := MaxMeans
	if s.FewMeans {
		most = FewMeans
	}
	if list = s.Measurements(); len(list) <= most {
		return list, nil
	}
	list = MainFirst(s, ByRelevance(list))
	return list[:most], list[most:]
}

func MainFirst(s *model.Stream, list []*model.Column) []*model.Column {
	if at := slices.Index(list, s.MainValue()); at > 0 {
		return slices.Concat(list[at:at+1], list[:at], list[at+1:])
	}
	return list
}
