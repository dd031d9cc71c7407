package postgres

import (
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/sinks"
)

// BenchmarkStatements compares the default, statements prepared per transaction, with those prepared per session.
func BenchmarkStatements(b *testing.B) {
	server := devservices.Postgres(b)
	index := uint64(0)
	for _, mode := range []string{"cache_describe", "cache_statement"} {
		b.Run(mode, func(b *testing.B) {
			s, err := Open(Options{URL: server.URL + "?default_query_exec_mode=" + mode, Schema: mode})
			if err != nil {
				b.Fatal(err)
			}
			defer s.Close()
			batches := make([]sinks.Batch, 2000)
			for b.Loop() {
				index++
				for i := range batches {
					batches[i] = window(index, byte(i), "7", 1)
					batches[i].IDs[0][1] = byte(i >> 8)
				}
				if err := s.Write(b.Context(), batches, index); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.N*len(batches))/b.Elapsed().Seconds(), "rows/s")
		})
	}
}
