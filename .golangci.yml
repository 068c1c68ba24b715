# forbidigo keeps clocks, randomness and I/O out of the pure packages, which must compute the same
# bytes on every replica and in every replay. test/project/architecture checks their imports, and the
# order of the top-level folders.
version: "2"

run:
  timeout: 1h
  # Several checkouts or editors may lint at the same time.
  allow-parallel-runners: true

linters:
  default: none
  enable:
    - bodyclose
    - containedctx
    - depguard
    - errcheck
    - errorlint
    - forbidigo
    - funlen
    - govet
    - ineffassign
    - lll
    - misspell
    - noctx
    - nolintlint
    - revive
    - staticcheck
    - unused

  settings:
    # depguard looks up the nearest entry only: an entry that is a prefix of another
    # in the same list hides it. So std packages are denied by their shortest prefix
    # ("net" covers net/http, "log" covers log/slog, "math/rand" covers v2).
    depguard:
      rules:
        # Only the packages that run a node or read its log import Raft.
        raft:
          list-mode: lax
          files:
            - $all
            - "!${base-path}/node/**"
            - "!${base-path}/test/testcluster/**"
            - "!${base-path}/cmd/leased/**"
            - "!${base-path}/test/jepsen-lite/**"
            - "!${base-path}/test/compat/**"
            - "!${base-path}/test/properties/spend/**"
          deny:
            - pkg: github.com/hashicorp/raft
              desc: only node and the test clusters see hashicorp/raft
        # The model test must survive a rewrite of the core, and must not share its mistakes.
        model:
          list-mode: lax
          files:
            - "${base-path}/test/properties/model/**"
          deny:
            - pkg: github.com/leased-io/leased/fsm
              desc: the model uses the public API; restate the rule in rules_test.go
            - pkg: github.com/leased-io/leased/lease
              desc: the model uses the public API; restate the rule in rules_test.go
        bufconn:
          list-mode: lax
          files:
            - $all
            - "!${base-path}/internal/memnet/**"
          deny:
            - pkg: google.golang.org/grpc/test/bufconn
              desc: its connections can time out without a deadline; use internal/memnet

    errcheck:
      # Nothing useful can be done when a report to a terminal or buffer fails.
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln

    # Two messages, two scopes; the exclusion rules below narrow each by its text.
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|After|AfterFunc|NewTimer|NewTicker|Tick|Since|Until)$
          pkg: ^time$
          msg: "pure: no clock in a pure package; take the instant as an argument"
        - pattern: ^time\.Sleep$
          pkg: ^time$
          msg: "sleep: wait on a condition; in a synctest bubble say so with nolint"
        - pattern: .*
          pkg: ^math/rand(/v2)?$
          msg: "pure: no randomness in a pure package; take the value"
        - pattern: .*
          pkg: ^os$
          msg: "pure: no I/O in a pure package; take an io.Reader or io.Writer"
        - pattern: ^fmt\.Print(f|ln)?$
          pkg: ^fmt$
          msg: "pure: a pure package prints nothing; return the fact"
        - pattern: ^(print|println)$
          msg: "pure: a pure package prints nothing; return the fact"
        - pattern: ^rapid\.Check$
          msg: "seed: rapid.Check draws a random seed; call testseed.Check"
        - pattern: ^float(32|64)$
          msg: "integers: replicated state has no floats; machines may round differently"

    funlen:
      lines: 70
      # Lines are the rule; a statement count would be a second opinion on it.
      statements: -1

    lll:
      line-length: 100

    nolintlint:
      require-explanation: true
      require-specific: true

    revive:
      rules:
        - name: exported
          arguments: [disableStutteringCheck]
        - name: package-comments
        - name: context-as-argument
        - name: error-naming
        - name: errorf
        - name: indent-error-flow
        - name: receiver-naming

  exclusions:
    generated: strict
    rules:
      # Tests tell one story from top to bottom.
      - path: _test\.go$
        linters: [funlen]
      # The pure rules hold in the pure packages, outside tests.
      - path-except: ^(budget|lease|fsm|internal/direct|spec/twin)/
        linters: [forbidigo]
        text: '"pure: '
      - path: _test\.go$
        linters: [forbidigo]
        text: '"pure: '
      # The trace checker keeps a long trace in a temporary file.
      - path: ^spec/twin/internal/spool/
        linters: [forbidigo]
        text: '"pure: no I/O'
      # Floats are banned where state is replicated.
      - path-except: ^((budget|fsm)/|lease/parts/(table|protocol))
        linters: [forbidigo]
        text: '"integers: '
      # Package money also converts amounts for metrics.
      - path: _test\.go$|^budget/money/
        linters: [forbidigo]
        text: '"integers: '
      # Sleeping is banned in the pure packages and in every test.
      - path-except: (^(budget|lease|fsm|internal/direct|spec/twin)/.*|_test)\.go$
        linters: [forbidigo]
        text: '"sleep: '
      - path: ^test/testseed/
        linters: [forbidigo]
        text: '"seed: '
      # A deferred close ends a reader or an error path. What was written is closed,
      # and its error checked, before the function returns.
      - linters: [errcheck]
        source: ^\s*defer .*\.Close\(\)
      # Tests start short-lived processes and listeners whose life is the test's.
      - path: _test\.go$
        linters: [noctx, bodyclose, containedctx]
      # An address or a directive cannot be wrapped.
      - linters: [lll]
        source: (https?://|^//go:)

formatters:
  enable:
    - gofmt
    - goimports
  settings:
    goimports:
      local-prefixes:
        - github.com/leased-io/leased
  exclusions:
    generated: strict

issues:
  # Show everything; a cut list is fixed twice.
  max-issues-per-linter: 0
  max-same-issues: 0
