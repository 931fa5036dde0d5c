# .ci/lint applies these settings to the files that were added after commit 9f682cf.
version: "2"

run:
  build-tags: [procedures, upgrade, promtool, sqlite, whitebox]

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    - bidichk # invisible Unicode that changes how source text reads
    - durationcheck # a duration multiplied by a duration
    - errorlint # comparisons and assertions that miss a wrapped error
    - gocheckcompilerdirectives # a misspelled //go: directive is silently ignored
    - makezero # append to a slice that was made with a length
    - nilnesserr # returning an error that is known to be nil
    - nolintlint # an exception names its linter and gives a reason
    - rowserrcheck # sql.Rows.Err is checked
  settings:
    errorlint:
      errorf: false # %v is how an error is deliberately kept out of the chain
    nolintlint:
      require-explanation: true
      require-specific: true

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
