version: '2'

linters:
  # The default set has errcheck, govet, ineffassign, staticcheck and unused.
  enable: [bodyclose, errorlint, gocritic, misspell, modernize, revive, unconvert, unparam, usestdlibvars]
  exclusions:
    presets: [std-error-handling]

formatters:
  enable: [gofmt]
