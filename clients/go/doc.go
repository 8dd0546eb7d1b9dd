// Package holdfast provides distributed locks, semaphores, leader election,
// scheduled jobs and partitions on a Holdfast cluster.
//
// Create one [Client] per process, and run work under a lock with
// [Client.WithLock], [Client.Lead], [Client.Once], [Client.Schedule] or
// [Client.Partitions]. The client renews the lock's lease until the work returns.
// If it cannot, it cancels the work's context before the cluster grants the lock
// to another holder, and [context.Cause] then matches [ErrLost].
//
// A process that holds many locks, or whose locks must end together, takes them
// in a [Session]. [Client.RunInSession] opens a new one after each loss, and can join a
// group, whose members [Client.ViewPrefix] follows. [Client.Inspect] and [Client.List]
// show who holds and who waits, and [Client.Watch] and [Client.WatchPrefix] report each change.
//
// A process can be paused between checking its context and writing, so only
// the protected resource can reject the write of a former holder. Send
// [Lock.Token] with every write, and with every read on which a write depends.
// Make the resource record it, and reject lower tokens.
//
// Every acquire is a separate holder. Goroutines that share a client therefore
// exclude each other, and locks are not reentrant. The package offers no
// [sync.Locker], because that interface cannot report a lost lock.
package holdfast
