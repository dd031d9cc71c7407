package sinkset

import (
	"testing"

	"signalbox/sinks"
)

func TestTheDutiesOfTheStore(t *testing.T) {
	plain := &struct{ sinks.Sink }{}
	store := &struct{ sinks.Store }{}
	copier := &struct {
		sinks.Sink
		sinks.Copier
	}{}
	if set := Resolve(plain); set.Store != (Store{}) {
		t.Errorf("without a store, the duties are %+v", set.Store)
	}
	set := Resolve(plain, copier, store)
	if want := (Store{Queries: set.All[2], Resends: set.All[2], Copies: set.All[1]}); set.Store != want {
		t.Errorf("the duties are %+v, want %+v", set.Store, want)
	}
	if again := Resolve(set.List()...); again.Store != set.Store {
		t.Errorf("resolved twice, the duties are %+v, want %+v", again.Store, set.Store)
	}
	if set.All[0].HasRetention() || !set.All[2].HasRetention() {
		t.Error("only the store has a retention")
	}
}
