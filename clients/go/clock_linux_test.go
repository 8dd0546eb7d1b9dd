package holdfast

import (
	"testing"
	"time"
)

func TestAPauseOfTheProcessIsNoLag(t *testing.T) {
	var meter lagMeter
	began := time.Now().Add(-time.Hour)
	meter.probing.Store(&began)
	meter.cpuThen.Store(int64(cpuTime()))
	if lag := meter.current(); lag > time.Minute {
		t.Errorf("an hour without CPU time counts as a lag of %v", lag)
	}
	meter.cpuThen.Store(int64(cpuTime() - time.Hour/2))
	if lag := meter.current(); lag < time.Hour {
		t.Errorf("an hour of computing at half speed counts as a lag of %v", lag)
	}
}
