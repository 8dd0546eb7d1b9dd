package holdfast

import (
	"testing"
	"time"
)

func TestSystemClockRunsAtTheRightRate(t *testing.T) {
	outer, first, inner := time.Now(), systemClock(), time.Now()
	time.Sleep(time.Millisecond)
	shortest, elapsed, longest := time.Since(inner), systemClock().Sub(first), time.Since(outer)
	if elapsed < shortest || elapsed > longest {
		t.Errorf("the clock advanced by %v, want %v to %v", elapsed, shortest, longest)
	}
}
