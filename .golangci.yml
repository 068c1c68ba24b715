# Two linters here hold the design rather than the style. depguard holds the import
# map: arrows point down only, and what checks never imports what it checks.
# forbidigo keeps clocks, randomness and I/O out of the pure packages, because they
# are replayed, explored and compared, and a hidden input makes that worthless.
version: "2"

run:
  timeout: 15m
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
    # One rule per row of the package map. Every rule denies the whole module and
    # allows what the row names; "$" makes a path exact, and a package may always
    # import itself (external tests do) and what is below it.
    #
    # depguard looks up the nearest entry only: an entry that is a prefix of another
    # in the same list hides it. So std packages are denied by their shortest prefix
    # ("net" covers net/http, "log" covers log/slog, "math/rand" covers v2).
    depguard:
      rules:
        budget:
          list-mode: lax
          files: ["${base-path}/budget/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: budget imports core/budget only
          allow:
            - github.com/leased-io/leased/budget$
            - github.com/leased-io/leased/budget/
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/internal/testseed$
        core:
          list-mode: lax
          files: ["${base-path}/core/**", "!$test"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: core/budget imports no other package of ours, and the others that one only
          allow:
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/core/budget$
        # The tests of core/budget play the rules of real time zones.
        core-test:
          list-mode: lax
          files: ["${base-path}/core/**_test.go"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: the tests of core/budget import budget/zones only
          allow:
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/budget/zones$
            - github.com/leased-io/leased/internal/testseed$
        lease:
          list-mode: lax
          files: ["${base-path}/lease/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: lease imports budget and trace only
          allow:
            - github.com/leased-io/leased/lease$
            - github.com/leased-io/leased/lease/
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/trace$
            - github.com/leased-io/leased/internal/testseed$
        sizing:
          list-mode: lax
          files: ["${base-path}/sizing/**", "!$test"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: sizing imports budget only
          allow:
            - github.com/leased-io/leased/sizing$
            - github.com/leased-io/leased/core/budget$
        # The tests of sizing play whole holders.
        sizing-test:
          list-mode: lax
          files: ["${base-path}/sizing/**_test.go"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: the tests of sizing import budget and lease only
          allow:
            - github.com/leased-io/leased/sizing$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/lease$
            - github.com/leased-io/leased/internal/testseed$
        trace:
          list-mode: lax
          files: ["${base-path}/trace/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: trace imports no other package of ours
          allow:
            - github.com/leased-io/leased/trace$
            - github.com/leased-io/leased/trace/
            - github.com/leased-io/leased/internal/testseed$
        fsm:
          list-mode: lax
          files: ["${base-path}/fsm/**", "!$test"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: fsm imports budget, lease and trace only
          allow:
            - github.com/leased-io/leased/fsm$
            - github.com/leased-io/leased/fsm/
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/core/backup$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/lease$
            - github.com/leased-io/leased/trace$
            - github.com/leased-io/leased/internal/unreplicated$
        # The differential tests run fsm and the twin side by side. The random log test may import
        # everything, because it backs up through the API.
        fsm-test:
          list-mode: lax
          files: ["${base-path}/fsm/**_test.go", "!${base-path}/fsm/random_*_test.go"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: the tests of fsm import budget, lease, trace and spec/twin only
          allow:
            - github.com/leased-io/leased/fsm$
            - github.com/leased-io/leased/fsm/
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/core/backup$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/lease$
            - github.com/leased-io/leased/trace$
            - github.com/leased-io/leased/spec/twin$
            - github.com/leased-io/leased/internal/testseed$
            - github.com/leased-io/leased/internal/unreplicated$
        twin:
          list-mode: lax
          files: ["${base-path}/spec/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: the twin imports trace and the pages' style only; it never sees what it checks
          allow:
            - github.com/leased-io/leased/internal/look$
            - github.com/leased-io/leased/spec/twin$
            - github.com/leased-io/leased/spec/twin/
            - github.com/leased-io/leased/trace$
            - github.com/leased-io/leased/internal/testseed$
        wire:
          list-mode: lax
          files: ["${base-path}/transport/leasedv1/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: the wire types import no other package of ours
          allow:
            - github.com/leased-io/leased/transport/leasedv1$
        conversion:
          list-mode: lax
          files: ["${base-path}/transport/wire/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: transport/wire imports budget, lease and the wire types only; clients use it too
          allow:
            - github.com/leased-io/leased/transport/wire$
            - github.com/leased-io/leased/transport/leasedv1$
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/lease$
        transport:
          list-mode: lax
          files:
            - "${base-path}/transport/**"
            - "!${base-path}/transport/leasedv1/**"
            - "!${base-path}/transport/wire/**"
          deny:
            - pkg: github.com/leased-io/leased
              desc: transport imports fsm, lease, budget, its wire types, certs and client (for doors) only
          allow:
            - github.com/leased-io/leased/transport$
            - github.com/leased-io/leased/transport/
            - github.com/leased-io/leased/internal/certs$
            - github.com/leased-io/leased/fsm$
            - github.com/leased-io/leased/lease$
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/core/backup$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/budget/zones$
            # A door is a client of its own node.
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/internal/testseed$
        node:
          list-mode: lax
          files: ["${base-path}/node/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: node imports fsm, transport, the wire types, trace, budget and lease only
          allow:
            - github.com/leased-io/leased/node$
            - github.com/leased-io/leased/node/
            - github.com/leased-io/leased/internal/certs$
            - github.com/leased-io/leased/internal/certs/
            - github.com/leased-io/leased/internal/cputime$
            - github.com/leased-io/leased/internal/look$
            - github.com/leased-io/leased/internal/overview$
            - github.com/leased-io/leased/fsm$
            - github.com/leased-io/leased/transport$
            - github.com/leased-io/leased/transport/leasedv1$
            - github.com/leased-io/leased/trace$
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/budget/zones$
            - github.com/leased-io/leased/lease$
            - github.com/leased-io/leased/internal/testseed$
            - github.com/leased-io/leased/internal/nodeproc$
            - github.com/leased-io/leased/internal/testcluster$
        client:
          list-mode: lax
          files:
            - "${base-path}/client/**"
            - "!$test"
            - "!${base-path}/client/clienttest/**"
            - "!${base-path}/client/internal/fake/**"
            - "!${base-path}/client/internal/machine/**"
            - "!${base-path}/client/llm/**"
            - "!${base-path}/client/middleware/**"
          deny:
            - pkg: github.com/leased-io/leased
              desc: client imports lease, sizing, budget, trace, the wire types and their conversion only
          allow:
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/client/
            - github.com/leased-io/leased/internal/certs$
            - github.com/leased-io/leased/lease$
            - github.com/leased-io/leased/sizing$
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/core/backup$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/trace$
            - github.com/leased-io/leased/transport/leasedv1$
            - github.com/leased-io/leased/transport/wire$
        # Tests of the client play it against the state machine, which clienttest puts behind the API's
        # server. Their examples see what a user sees.
        client-test:
          list-mode: lax
          files:
            - "${base-path}/client/**_test.go"
            - "${base-path}/client/clienttest/**"
            - "${base-path}/client/internal/fake/**"
            - "${base-path}/client/internal/machine/**"
            - "!${base-path}/client/llm/**"
            - "!${base-path}/client/middleware/**"
            - "!${base-path}/client/internal/scenarios/**"
          deny:
            - pkg: github.com/leased-io/leased
              desc: tests of client import what client does, fsm, transport and budget only
          allow:
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/client/
            - github.com/leased-io/leased/lease$
            - github.com/leased-io/leased/sizing$
            - github.com/leased-io/leased/budget$
            - github.com/leased-io/leased/budget/zones$
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/core/backup$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/trace$
            - github.com/leased-io/leased/fsm$
            - github.com/leased-io/leased/transport$
            - github.com/leased-io/leased/transport/leasedv1$
            - github.com/leased-io/leased/transport/wire$
            - github.com/leased-io/leased/internal/testseed$
        llm:
          list-mode: lax
          files: ["${base-path}/client/llm/**", "!$test"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: client/llm imports client, internal/admission and budget only
          allow:
            - github.com/leased-io/leased/budget/yamlfile$
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/client/
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/internal/admission$
        # The tests of client/llm call the fake provider.
        llm-test:
          list-mode: lax
          files: ["${base-path}/client/llm/*_test.go"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: the tests of client/llm import client, budget and the fake provider only
          allow:
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/client/
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/test/provider$
            - github.com/leased-io/leased/internal/testseed$
        admission:
          list-mode: lax
          files: ["${base-path}/internal/admission/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/admission imports client and core only; front ends import it
          allow:
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/client/admin$
            - github.com/leased-io/leased/client/clienttest$
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/internal/admission
        frontend:
          list-mode: lax
          files: ["${base-path}/internal/frontend/**", "${base-path}/internal/ratelimithttp/**", "${base-path}/client/middleware/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: a front end is a codec over internal/admission; it sees no node
          allow:
            - github.com/leased-io/leased/budget$
            - github.com/leased-io/leased/budget/spelling$
            - github.com/leased-io/leased/budget/yamlfile$
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/client/admin$
            - github.com/leased-io/leased/client/clienttest$
            - github.com/leased-io/leased/client/middleware$
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/internal/admission
            - github.com/leased-io/leased/internal/frontend/
            - github.com/leased-io/leased/internal/ratelimithttp$
        agent:
          list-mode: lax
          files: ["${base-path}/internal/agent/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/agent joins the front ends and internal/daemon
          allow:
            - github.com/leased-io/leased/budget$
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/client/
            - github.com/leased-io/leased/core/access$
            - github.com/leased-io/leased/internal/admission$
            - github.com/leased-io/leased/internal/agent$
            - github.com/leased-io/leased/internal/certs$
            - github.com/leased-io/leased/internal/daemon$
            - github.com/leased-io/leased/internal/frontend/
            - github.com/leased-io/leased/internal/keycsv$
            - github.com/leased-io/leased/internal/plan$
            - github.com/leased-io/leased/internal/ratelimithttp$
        certs:
          list-mode: lax
          files: ["${base-path}/internal/certs/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/certs imports no other package of ours; clients and nodes use it
          allow:
            - github.com/leased-io/leased/internal/certs$
            - github.com/leased-io/leased/internal/testseed$
        cputime:
          list-mode: lax
          files: ["${base-path}/internal/cputime/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/cputime imports no other package of ours; what measures uses it
        look:
          list-mode: lax
          files: ["${base-path}/internal/look/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/look imports no other package of ours; all pages use it
        overview:
          list-mode: lax
          files: ["${base-path}/internal/overview/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/overview imports core/budget only; nodes and the command use it
          allow:
            - github.com/leased-io/leased/core/budget$
        unreplicated:
          list-mode: lax
          files: ["${base-path}/internal/unreplicated/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/unreplicated reads the state machine through its View, and does not import fsm
          allow:
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/lease$
        backupschedule:
          list-mode: lax
          files: ["${base-path}/internal/backupschedule/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/backupschedule imports no other package of ours
        daemon:
          list-mode: lax
          files: ["${base-path}/internal/daemon/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/daemon imports client and node only; presets supply the front ends
          allow:
            - github.com/leased-io/leased/budget$
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/internal/testcluster$
            - github.com/leased-io/leased/node$
        plan:
          list-mode: lax
          files: ["${base-path}/internal/plan/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/plan imports budget, client/admin and fsm only
          allow:
            - github.com/leased-io/leased/budget$
            - github.com/leased-io/leased/budget/
            - github.com/leased-io/leased/client/admin$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/fsm$
        virtualkey:
          list-mode: lax
          files: ["${base-path}/internal/virtualkey/**", "!$test"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/virtualkey imports client/admin, core/access and internal/wildcard only
          allow:
            - github.com/leased-io/leased/internal/wildcard$
            - github.com/leased-io/leased/client/admin$
            - github.com/leased-io/leased/core/access$
        gatewayconfig:
          list-mode: lax
          files: ["${base-path}/internal/gatewayconfig/**", "!$test"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/gatewayconfig imports gateway, client/llm/dialect, budget and budget/yamlfile only
          allow:
            - github.com/leased-io/leased/budget$
            - github.com/leased-io/leased/budget/yamlfile$
            - github.com/leased-io/leased/client/llm/dialect$
            - github.com/leased-io/leased/gateway$
        keycsv:
          list-mode: lax
          files: ["${base-path}/internal/keycsv/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/keycsv imports budget and core/budget only
          allow:
            - github.com/leased-io/leased/internal/keycsv$
            - github.com/leased-io/leased/budget$
            - github.com/leased-io/leased/budget/
            - github.com/leased-io/leased/core/budget$
        prices:
          list-mode: lax
          files: ["${base-path}/internal/prices/**", "!$test"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/prices imports budget, core/budget and client/llm/dialect only
          allow:
            - github.com/leased-io/leased/budget$
            - github.com/leased-io/leased/budget/
            - github.com/leased-io/leased/client/llm/dialect$
            - github.com/leased-io/leased/core/budget$
        nodeproc:
          list-mode: lax
          files: ["${base-path}/internal/nodeproc/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/nodeproc imports no other package of ours
        testcluster:
          list-mode: lax
          files: ["${base-path}/internal/testcluster/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/testcluster uses the exported API of client and node only
          allow:
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/client/admin$
            - github.com/leased-io/leased/core/budget$
            - github.com/leased-io/leased/internal/certs$
            - github.com/leased-io/leased/internal/nodeproc$
            - github.com/leased-io/leased/internal/testcluster$
            - github.com/leased-io/leased/node$
        testseed:
          list-mode: lax
          files: ["${base-path}/internal/testseed/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: internal/testseed imports no other package of ours; all tests use it
        gateway:
          list-mode: lax
          files: ["${base-path}/gateway/**", "!$test"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: gateway imports client, client/llm, core/budget and three internal packages only
          allow:
            - github.com/leased-io/leased/internal/admission$
            - github.com/leased-io/leased/internal/virtualkey$
            - github.com/leased-io/leased/internal/wildcard$
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/client/llm
            - github.com/leased-io/leased/core/budget$
        # Examples show what a user may write, so they see what a user sees.
        examples:
          list-mode: lax
          files: ["${base-path}/examples/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: examples import client, budget, lease, sizing and trace only
          allow:
            - github.com/leased-io/leased/examples/
            - github.com/leased-io/leased/client$
            - github.com/leased-io/leased/client/middleware$
            - github.com/leased-io/leased/sizing$
            - github.com/leased-io/leased/budget$
            - github.com/leased-io/leased/lease$
            - github.com/leased-io/leased/trace$
        # What measures runs `go test` and reads what it prints; it needs nothing of ours.
        bench:
          list-mode: lax
          files: ["${base-path}/bench/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: bench imports no package of ours but its own
          allow:
            - github.com/leased-io/leased/bench/
        fakeprovider:
          list-mode: lax
          files: ["${base-path}/test/provider/fakeprovider/**"]
          deny:
            - pkg: github.com/leased-io/leased
              desc: the fake provider's command imports the fake provider only
          allow:
            - github.com/leased-io/leased/test/provider$
        # The fake provider judges what calls it, so it sees nothing of that.
        # A package that the map does not name gets a row there first.
        unmapped:
          list-mode: lax
          files:
            - $all
            - "!${base-path}/core/**"
            - "!${base-path}/budget/**"
            - "!${base-path}/lease/**"
            - "!${base-path}/sizing/**"
            - "!${base-path}/trace/**"
            - "!${base-path}/fsm/**"
            - "!${base-path}/spec/**"
            - "!${base-path}/transport/**"
            - "!${base-path}/node/**"
            - "!${base-path}/client/**"
            - "!${base-path}/internal/admission/**"
            - "!${base-path}/internal/agent/**"
            - "!${base-path}/internal/frontend/**"
            - "!${base-path}/internal/ratelimithttp/**"
            - "!${base-path}/internal/backupschedule/**"
            - "!${base-path}/internal/certs/**"
            - "!${base-path}/internal/cputime/**"
            - "!${base-path}/internal/daemon/**"
            - "!${base-path}/internal/gatewayconfig/**"
            - "!${base-path}/internal/keycsv/**"
            - "!${base-path}/internal/look/**"
            - "!${base-path}/internal/nodeproc/**"
            - "!${base-path}/internal/plan/**"
            - "!${base-path}/internal/prices/**"
            - "!${base-path}/internal/testcluster/**"
            - "!${base-path}/internal/testseed/**"
            - "!${base-path}/internal/unreplicated/**"
            - "!${base-path}/internal/overview/**"
            - "!${base-path}/internal/virtualkey/**"
            - "!${base-path}/internal/wildcard/**"
            - "!${base-path}/examples/**"
            - "!${base-path}/bench/**"
            - "!${base-path}/gateway/**"
            - "!${base-path}/test/provider/fakeprovider/**"
            # These may import everything.
            - "!${base-path}/test/reference/**"
            - "!${base-path}/cmd/leased/**"
            - "!${base-path}/test/abuse/**"
            - "!${base-path}/test/jepsen-lite/**"
            - "!${base-path}/test/compat/**"
            - "!${base-path}/test/efficiency/**"
            - "!${base-path}/test/frontends/**"
            - "!${base-path}/test/llm/**"
            - "!${base-path}/test/model/**"
            - "!${base-path}/test/sdkclients/**"
            - "!${base-path}/test/verdicts/**"
          deny:
            - pkg: github.com/leased-io/leased
              desc: this package is not on the map in .golangci.yml; give it a row first
        # Raft is seen by the one file that adapts fsm to it, its tests, and the
        # packages that run a node.
        raft:
          list-mode: lax
          files:
            - $all
            - "!${base-path}/fsm/raft.go"
            - "!${base-path}/fsm/raft*_test.go"
            - "!${base-path}/node/**"
            - "!${base-path}/client/internal/machine/**"
            - "!${base-path}/internal/testcluster/**"
            - "!${base-path}/cmd/leased/**"
            - "!${base-path}/test/jepsen-lite/**"
            - "!${base-path}/test/compat/**"
            - "!${base-path}/client/internal/scenarios/**_test.go"
          deny:
            - pkg: github.com/hashicorp/raft
              desc: only fsm/raft.go, node and the test clusters see hashicorp/raft
        pure:
          list-mode: lax
          files:
            - "${base-path}/core/**"
            - "${base-path}/lease/**"
            - "${base-path}/sizing/**"
            - "${base-path}/fsm/**"
            - "${base-path}/internal/unreplicated/**"
            - "${base-path}/spec/twin/**"
            - "!$test"
          deny:
            - pkg: os
              desc: a pure package does no I/O; take an io.Reader or io.Writer
            - pkg: net
              desc: a pure package does no I/O
            - pkg: syscall
              desc: a pure package does no I/O
            - pkg: log
              desc: a pure package does not log; return the fact
            - pkg: math/rand
              desc: a pure package has no randomness; take the value
            - pkg: crypto/rand
              desc: a pure package has no randomness; take the value
            - pkg: hash/maphash
              desc: its seed differs in every process; replicas would disagree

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
      - path-except: ^(core/access|core/backup|core/budget|lease|sizing|fsm|internal/unreplicated|spec/twin)/
        linters: [forbidigo]
        text: '"pure: '
      - path: _test\.go$
        linters: [forbidigo]
        text: '"pure: '
      # Floats are banned where state is replicated.
      - path-except: ^(core/access|core/backup|core/budget|fsm)/
        linters: [forbidigo]
        text: '"integers: '
      - path: _test\.go$
        linters: [forbidigo]
        text: '"integers: '
      # Sleeping is banned in the pure packages and in every test.
      - path-except: (^(core/access|core/backup|core/budget|lease|sizing|fsm|internal/unreplicated|spec/twin)/.*|_test)\.go$
        linters: [forbidigo]
        text: '"sleep: '
      - path: ^internal/testseed/
        linters: [forbidigo]
        text: '"seed: '
      # A deferred close ends a reader or an error path. What was written is closed,
      # and its error checked, before the function returns.
      - linters: [errcheck]
        source: ^\s*defer .*\.Close\(\)
      # Tests start short-lived processes and listeners whose life is the test's.
      - path: _test\.go$
        linters: [noctx, bodyclose, containedctx]
      # A program of an earlier release uses what was deprecated after it.
      - path: ^test/compat/program/
        linters: [staticcheck]
        text: SA1019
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
