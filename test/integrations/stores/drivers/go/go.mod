module holdfast.invalid/stores

go 1.27

replace holdfast.invalid/holdfast => ../../../../../clients/go

require (
	github.com/go-sql-driver/mysql v1.11.0
	holdfast.invalid/holdfast v0.0.0
)

require filippo.io/edwards25519 v1.2.0 // indirect
