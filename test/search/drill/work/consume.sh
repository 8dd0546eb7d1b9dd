#!/usr/bin/env sh
# The command of `holdfast work` and `holdfast elect`.
while ./report.sh; do sleep 1.5; done
exit 1
