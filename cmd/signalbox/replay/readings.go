package replay

import (
	"context"
	"fmt"
	"os"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/decode/lineproto"
	"signalbox/engine"
	"signalbox/engine/column"
)

// Readings returns all readings in the input files, with the columns of the streams that eng declares.
func Readings(ctx context.Context, eng *engine.Engine, inputs []string, mappings []decode.Mapping) ([]*column.Batch, error) {
	r := &run{
		eng:      eng,
		stderr:   os.Stderr,
		rejected: map[string]int64{},
		opt:      Options{Inputs: inputs, Mappings: mappings, BatchRows: lineproto.DefaultRows},
	}

	list, err := r.readings(ctx)
	if err == nil && len(list) == 0 {
		err = fmt.Errorf("no reading in %s fits the streams", strings.Join(inputs, ", "))
	}
	return list, err
}

func (r *run) readings(ctx context.Context) (list []*column.Batch, err error) {
	all := map[string][]int{}
	for _, s := range r.eng.Tables() {
		for i := range s.Schema.Fields {
			all[strings.ToLower(s.Name)] = append(all[strings.ToLower(s.Name)], i)
		}
	}

	for batches, err := range newSource(r, all).all(ctx) {
		if err != nil {
			return nil, err
		}
		for _, b := range batches {
			list = append(list, copyBatch(b))
		}
	}
	return list, nil
}
