# golangci-lint v2; run by `make check`. Every exception says why it exists.
version: "2"

run:
  build-tags: [e2e, long, bench, image]

formatters:
  enable: [gofumpt, goimports]
  settings:
    goimports:
      local-prefixes: [github.com/reprosign/reprosign]

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    - bodyclose
    - copyloopvar
    - depguard
    - errorlint
    - exhaustive
    - forbidigo
    - gosec
    - misspell
    - modernize # the checks of go fix, without a second analysis of the tree
    - nilerr
    - noctx
    - nolintlint
    - revive
    - rowserrcheck
    - sloglint
    - sqlclosecheck
    - unconvert
    - unparam
    - usestdlibvars
    - usetesting

  settings:
    # Which standard packages to use. The layers, who may import which library, and what
    # verdicts may use are in internal/test/rules.
    depguard:
      rules:
        program:
          files: ["$all", "!$test", "!**/*test/*.go", "!${config-path}/internal/test/**"]
          deny:
            - {pkg: testing$, desc: "no test code in programs"}
            - {pkg: encoding/json, desc: "encoding/json accepts duplicate, unknown and wrongly cased names; use go-json-experiment/json"}
            - {pkg: log$, desc: "log with the slog.Logger that is passed down"}
            - {pkg: math/rand$, desc: "use crypto/rand, or math/rand/v2 for jitter"}
            - {pkg: io/ioutil, desc: "superseded by io and os"}

        tests:
          files: ["$test", "**/*test/*.go"]
          deny:
            - {pkg: github.com/stretchr/testify, desc: "compare got and want; show differences with go-cmp"}

    errcheck:
      check-type-assertions: true
      exclude-functions:
        # Printing to a person: there is nowhere left to report to.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # These never fail, by their documentation.
        - (*bytes.Buffer).Write
        - (*bytes.Buffer).WriteByte
        - (*bytes.Buffer).WriteString
        - (*strings.Builder).WriteByte
        - (*strings.Builder).WriteRune
        - (*strings.Builder).WriteString
        - (hash.Hash).Write
        - crypto/rand.Read
        - golang.org/x/sys/unix.Close
        # Closing what was only read loses nothing; written files are closed with a check.
        - (io.ReadCloser).Close
        - (net.Conn).Close
        - (net/http.ResponseWriter).Write

    exhaustive:
      default-signifies-exhaustive: true

    forbidigo:
      analyze-types: true
      forbid:
        - {pattern: '^time\.(Sleep)$', msg: "wait for an event, or poll with a ticker and a context"}
        - {pattern: '^os\.Exit$', msg: "return an error to main"}
        - {pattern: '^slog\.(Default|SetDefault|Debug|Info|Warn|Error)(Context)?$', msg: "use the logger that is passed down"}
        - {pattern: '^http\.(DefaultClient|DefaultServeMux|Get|Post|Handle|HandleFunc|ListenAndServe)$', msg: "own clients and muxes, with time-outs"}
        - {pattern: '^testing\.(T|B|F|TB)\.Skip(f|Now)?$', msg: "only a missing privilege skips a test: use testkit.Require"}
        - {pattern: '^(print|println)$', msg: "left from debugging"}

    gosec:
      excludes:
        - G101 # judges by the names of constants; secrets come from files, see internal/base/config
        - G115 # integer conversions: flags every checked one too
        - G204 # programs are started where the import rules allow it; their names are data there
        - G304 # file names come from the operator's own flags and configuration
        - G703 # the same, by data flow

    govet:
      enable: [nilness, unusedwrite]

    modernize:
      disable: [errorsastype, reflecttypeassert, slicesbackward, slicesclip] # go fix of Go 1.26 lacks these

    nolintlint:
      require-explanation: true
      require-specific: true

    revive:
      rules:
        - {name: blank-imports}
        - {name: context-as-argument}
        - {name: context-keys-type}
        - {name: dot-imports}
        - {name: error-naming}
        - {name: error-return}
        - {name: error-strings}
        - {name: errorf}
        - {name: exported}
        - {name: increment-decrement}
        - {name: indent-error-flow}
        - {name: package-comments}
        - {name: range}
        - {name: receiver-naming}
        - {name: superfluous-else}
        - {name: time-naming}
        - {name: unexported-return}
        - {name: unreachable-code}
        - {name: var-declaration}

    sloglint:
      attr-only: true
      context: scope
      static-msg: true
      key-naming-case: snake
      no-global: all

    staticcheck:
      checks:
        - all
        - -ST1000 # package comments: revive says it better
        - -ST1005 # error strings may start with a name: PostgreSQL, NetHSM
        - -ST1020 # comment forms: revive's exported rule
        - -QF1* # quick fixes are offers of an editor: which form reads better is the author's

  exclusions:
    warn-unused: false
    rules:
      # TestMain and main end a process; nothing else does.
      - {path: '(^cmd/[^/]+/main\.go|_test\.go|/[a-z]+test/[a-z]+\.go)$', linters: [forbidigo], text: 'os\.Exit'}
      # The one place that skips, and counts it.
      - {path: '^internal/test/testkit/privilege\.go$', linters: [forbidigo], text: 'testkit\.Require'}
      # Error strings: see staticcheck ST1005.
      - {linters: [revive], text: 'error-strings'}
      # Tests write scripts and modes, use weak vectors and fixed keys on purpose.
      - {path: '_test\.go$', linters: [gosec], text: '^G(101|104|107|110|112|114|301|302|303|306|401|402|404|501|505|702|703|704|705):'}
      # A deferred close loses nothing: what is written is closed with a check first.
      - {linters: [errcheck], source: '^\s*defer .*\.Close\(\)'}
      - {path: '_test\.go$', linters: [errcheck], source: '\.Close\(\)'}
      # What a build must read, and its account is not the agent's, has open modes.
      - {path: '^rebuilder/', linters: [gosec], text: '^G30[126]:'}
      # In a test a wrong type may panic.
      - {path: '_test\.go$', linters: [errcheck], source: '\.\('}
      # A test's local server and its client end with the test.
      - {path: '_test\.go$', linters: [noctx, bodyclose]}
      # Packages for tests (…test) are tests.
      - {path: '(/[a-z0-9]+test|^internal/test/[a-z]+)/[a-z_0-9]+\.go$', linters: [gosec, noctx]}
