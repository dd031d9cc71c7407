package suite

import "testing"

func TestOnlySelectedPartsRun(t *testing.T) {
	for selected, want := range map[string]bool{"": true, "unit": false, "kafka2": false, "unit kafka": true} {
		t.Setenv(Variable, selected)
		ran := false
		t.Run(selected, func(t *testing.T) {
			Part(t, "kafka")
			ran = true
		})
		if ran != want {
			t.Errorf("with %q selected, the test ran: %v", selected, ran)
		}
	}
}

func TestALongTestNeedsItsPartAndLong(t *testing.T) {
	for selected, want := range map[string]bool{"": true, "spark": false, "long": false, "spark long": true} {
		t.Setenv(Variable, selected)
		ran := false
		t.Run(selected, func(t *testing.T) {
			Part(t, "spark")
			Long(t)
			ran = true
		})
		if ran != want {
			t.Errorf("with %q selected, the test ran: %v", selected, ran)
		}
	}
}

func TestATestWithoutAPartIsAUnitTest(t *testing.T) {
	t.Setenv(Variable, "")
	t.Cleanup(func() { assigned.Delete(t.Name()) })
	if !IsUnit(t) {
		t.Error("it has a part before it names one")
	}
	Slow(t)
	t.Run("subtest", func(t *testing.T) {
		if IsUnit(t) {
			t.Error("a subtest lacks the part of its test")
		}
	})
}
