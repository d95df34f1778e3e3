package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"reprosign-rebuilder": main})
}

// TestScripts runs the program with settings that are complete but for what a
// script changes. Every script ends before the bus is reached: the seed file
// holds no seed.
func TestScripts(t *testing.T) {
	policy, err := evidencetest.New(t, evidencetest.Options{}).Envelope.Encode()
	testkit.Check(t, err)
	testscript.Run(t, testscript.Params{Dir: "testdata", RequireExplicitExec: true, Setup: func(env *testscript.Env) error {
		return writeFiles(env.WorkDir, policy)
	}})
}

// writeFiles writes what the settings of these tests name.
func writeFiles(dir string, policy []byte) error {
	return errors.Join(
		config.WriteKey(filepath.Join(dir, "key.pem"), testkit.Must(config.GenerateKey(attest.Ed25519))),
		config.WriteSecretFile(filepath.Join(dir, "seed"), []byte("no seed\n")),
		os.Mkdir(filepath.Join(dir, "work"), 0o711),
		os.WriteFile(filepath.Join(dir, "policy.json"), policy, 0o644),
	)
}
