#!/bin/sh
# Holds the lock that its argument names, with default settings, until it is lost.
holdfast run "$1" -- sh -c 'trap "echo stopped; exit" TERM; echo held; sleep infinity & wait'
[ $? = 114 ] && echo lost
