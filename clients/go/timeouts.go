package holdfast

import "time"

const (
	defaultTimeout = 15 * time.Second
	// An attempt is late if it has no response after its patience, which is shorter
	// if the call has little time. The next attempt then starts, but the late one
	// stays open until attemptTimeout, because all nodes or this process may be slow.
	minPatience    = 250 * time.Millisecond
	maxPatience    = 2 * time.Second
	attemptTimeout = 20 * time.Second
	// outageAfter is how long failures last before they are reported. An election takes about a second.
	outageAfter = 3 * time.Second

	day = 24 * time.Hour
)
