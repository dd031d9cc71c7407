package sample

import (
	"slices"
	"testing"
)

func TestOnlyListedTestsAreReduced(t *testing.T) {
	examples := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	t.Setenv(Variable, "TestOnly TestOther")
	if Count(t, 500) != 500 || len(Of(t, examples)) != len(examples) {
		t.Error("an unlisted test is reduced")
	}
	t.Setenv(Variable, "TestOther "+t.Name())
	t.Run("subtest", func(t *testing.T) {
		if Count(t, 500) != 50 || Count(t, 3) != 1 || !slices.Equal(Of(t, examples), []int{0, 10}) {
			t.Error(Count(t, 500), Count(t, 3), Of(t, examples))
		}
	})
}
