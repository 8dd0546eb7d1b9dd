package holdfast

import (
	"syscall"
	"time"
	"unsafe"
)

// systemClock reads CLOCK_BOOTTIME.
func systemClock() time.Time {
	const clockBoottime = 7
	var ts syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&ts)), 0)
	if errno != 0 {
		// Every kernel that Go supports has this clock, and no lease is safe without it.
		panic("holdfast: read CLOCK_BOOTTIME: " + errno.Error())
	}
	return time.Unix(ts.Unix())
}

// cpuTime returns the CPU time that the process has used, or 0 if it is unknown.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
