module holdfast.invalid/examples/group-membership

go 1.27

require holdfast.invalid/holdfast v0.0.0

replace holdfast.invalid/holdfast => ../../clients/go
